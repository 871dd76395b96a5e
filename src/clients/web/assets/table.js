// A table that sorts, filters and pages its rows, and keeps those choices across refreshes.
//
// A column is { title, value, cell, kind }. `value` gives what the column sorts by, and `cell` what
// it shows, by default the value. The filter searches the values that are text.
import { div, html, update } from './dom.js';
import { compareText, count } from './format.js';
import { absent, empty, loading, muted, toned } from './widgets.js';

const PAGE_ROWS = 50;

const isMissing = (value) => value === undefined || value === null;

export const textColumn = (title, value, cell) => ({ title, value, cell });
export const optionalColumn = (title, value) => (
  textColumn(title, (row) => value(row) ?? '', (row) => value(row) || absent()));
export const actionColumn = (cell) => ({ title: 'Actions', cell, kind: 'actions' });

// A value other than 0 is shown in `tone`.
export function numberColumn(title, value, format = count, tone = '') {
  const cell = (row) => (
    isMissing(value(row)) ? absent() : toned(format(value(row)), value(row) ? tone : ''));
  return { title, value, cell, kind: 'number' };
}

function compare(a, b) {
  return typeof a === 'string' ? compareText(a, b ?? '') : (a ?? -1) - (b ?? -1);
}

export function filterInput(label, attributes) {
  return html('input', {
    type: 'search', placeholder: label, 'aria-label': label, autocomplete: 'off', ...attributes,
  });
}

// Until the user chooses a column, the rows with the highest `trouble` come first. `nothing`
// returns what stands in for a table without rows. `filter` is an input element. `key`
// identifies a row across refreshes, and is needed unless the first column does that.
export function dataTable({ id, columns: given, trouble = () => 0, nothing, filter, key }) {
  const columns = given.filter(Boolean);
  const keyOf = key ?? columns[0].value;
  const element = loading(id);
  let [rows, shown, page] = [null, [], 0];
  let order = null; // { column, sign }

  function arranged() {
    const wanted = filter?.value.trim().toLowerCase();
    const matches = (row) => columns.some(({ value }) => (
      typeof value?.(row) === 'string' && value(row).toLowerCase().includes(wanted)));
    const by = ({ value }, a, b) => compare(value(a), value(b));
    return rows.filter((row) => !wanted || matches(row)).sort((a, b) => (
      (order ? order.sign * by(order.column, a, b) : trouble(b) - trouble(a))
      || by(columns[0], a, b)));
  }

  function sortBy(column) {
    const first = column.kind === 'number' ? -1 : 1;
    order = { column, sign: order?.column === column ? -order.sign : first };
    turnTo(0);
  }

  function turnTo(number) {
    page = number;
    draw();
  }

  function header(column) {
    const sorted = order?.column === column && (order.sign > 0 ? 'ascending' : 'descending');
    return html('th', { scope: 'col', class: column.kind, 'aria-sort': sorted }, column.value
      ? html('button', { onclick: () => sortBy(column) }, column.title)
      : html('span', { class: 'unseen' }, column.title));
  }

  function pager(total) {
    const [first, last] = [page * PAGE_ROWS, page * PAGE_ROWS + shown.length];
    const turn = (text, step, disabled) => (
      html('button', { class: 'small', disabled, onclick: () => turnTo(page + step) }, text));
    return div('row spread pager', muted(`${count(first + 1)}–${count(last)} of ${count(total)}`),
      div('row', turn('Previous', -1, page === 0), turn('Next', 1, last === total)));
  }

  function draw() {
    if (!rows) return;
    const all = arranged();
    page = Math.max(0, Math.min(page, Math.ceil(all.length / PAGE_ROWS) - 1));
    shown = all.slice(page * PAGE_ROWS, (page + 1) * PAGE_ROWS);
    if (!shown.length) {
      update(element, rows.length ? empty('Nothing matches the filter') : nothing?.());
      return;
    }
    const cells = (row) => columns.map(({ title, value, cell = value, kind }) => (
      html('td', { class: kind, 'data-title': title }, cell(row))));
    update(element, div('table', html('table', {},
      html('thead', {}, html('tr', {}, columns.map(header))),
      html('tbody', {}, shown.map((row) => html('tr', { 'data-key': keyOf(row) }, cells(row)))))),
    all.length > PAGE_ROWS && pager(all.length));
  }

  filter?.addEventListener('input', () => turnTo(0));
  return {
    element,
    shownRows: () => shown,
    show(latest) {
      rows = latest;
      draw();
    },
  };
}
