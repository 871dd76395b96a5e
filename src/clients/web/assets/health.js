// What the daemon's assessment of itself and its cluster has found.
import { call } from './api.js';
import { div, html } from './dom.js';
import { plural, sentence } from './format.js';
import { badge, code } from './widgets.js';

const BANNER_FINDINGS_MAX = 2;

export const SEVERITY_TONES = { ok: 'good', warning: 'warn', error: 'bad' };

// Errors come first, and among them those of the storage, which cause others.
export function problemsOf({ findings }) {
  const rank = ({ severity, check }) => (severity === 'error' ? 1 + (check === 'storage') : 0);
  return findings.filter(({ severity }) => severity !== 'ok').sort((a, b) => rank(b) - rank(a));
}

// If the assessment cannot be read, the status still says whether the daemon is ready.
export function readHealth({ problem }) {
  return call('health', { lasting: true }).catch((error) => ({
    ready: !problem,
    findings: [problem && { check: 'not ready', severity: 'error', message: problem },
      { check: 'assessment', severity: 'warning', message: error.message }].filter(Boolean),
  }));
}

const withCode = (text) => text.split('`').map((part, i) => (i % 2 ? code(part) : part));

export function findingView({ check, severity, message, remedy }) {
  const tone = SEVERITY_TONES[severity] ?? 'warn';
  return div(`finding ${tone}`, div('', badge(severity, tone)),
    div('', html('p', {}, html('strong', {}, sentence(check), ': '), message),
      remedy && html('p', { class: 'muted' }, withCode(sentence(remedy)))));
}

// The worst findings, which every page but the overview starts with.
export function healthBanner(health) {
  const problems = problemsOf(health);
  const others = problems.length - BANNER_FINDINGS_MAX;
  return problems.length > 0 && html('section',
    { class: `banner ${SEVERITY_TONES[problems[0].severity]}`, 'aria-label': 'Problems' },
    problems.slice(0, BANNER_FINDINGS_MAX).map((one) => findingView({ ...one, remedy: '' })),
    html('a', { href: '#/overview' },
      others > 0 ? `${plural(others, 'more problem')}, and what to do` : 'What to do'));
}

export function healthBadge(health) {
  const problems = problemsOf(health);
  if (!health.ready) return badge('not ready', 'bad');
  return problems.length ? badge(plural(problems.length, 'problem'),
    SEVERITY_TONES[problems[0].severity]) : badge('ready', 'good');
}
