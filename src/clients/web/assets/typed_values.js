// Turns what the user has typed into the forms that the daemon reads. Every position, time, age
// and exact size that a page shows can be pasted. Other text is passed on, for the daemon to judge.

const SHOWN_POSITION = /^#?(\d+|\d{1,3}(,\d{3})+)$/;
const SHOWN_TIME = /^\d{4}-\d\d-\d\d \d\d:\d\d(:\d\d)?$/;

const joinUnit = (text) => text.trim().replace(/^([\d.]+)\s+(?=[a-z]+$)/i, '$1');

// To the daemon, a bare size means bytes, which as a limit removes nearly everything.
function withUnit(text, examples) {
  const value = joinUnit(text);
  if (Number(value) > 0) throw new Error(`Add a unit to ${value}, such as ${examples}.`);
  return value;
}

export const typedAge = (text) => withUnit(text, 'min, h or d');
export const typedSize = (text) => withUnit(text, 'KiB, MiB or GiB').replace(/(?<=\d)B$/, '');

// A place in a log. The pages show times in the browser's time zone.
export function typedPlace(text) {
  const value = joinUnit(text);
  if (SHOWN_POSITION.test(value)) return value.replace(/[#,]/g, '');
  return (SHOWN_TIME.test(value) && new Date(value.replace(' ', 'T')).toJSON()) || value;
}
