// This module formats text and builds elements. Text from members never becomes HTML.

export const symbols = { ok: '✓', warn: '!', bad: '✕', gone: '–' };
export const looks = { alive: 'ok', failed: 'bad', leaving: 'warn', left: 'gone' };

// --- Text ---

// Creating a formatter takes much longer than using it.
const numbers = new Intl.NumberFormat('en');
export const format = (n) => numbers.format(n);
export const count = (n, one) => `${format(n)} ${one}${n === 1 ? '' : 's'}`;

// visible shows characters that have no shape, or that change the direction of the following text.
export const visible = (text) =>
  text.replace(
    /[\u0000-\u001f\u007f-\u009f\u202a-\u202e\u2066-\u2069]/g,
    (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );

const times = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium' });
const days = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' });

export function clock(time) {
  const date = new Date(time),
    text = times.format(date);
  return date.toDateString() === new Date(agentTime()).toDateString() ? text : `${days.format(date)} ${text}`;
}

// The agent dates everything by its own clock. If the browser's clock were ten minutes behind, each
// failure would otherwise seem to have just happened.
let agentAhead = 0;
const latencyMax = 2000; // a smaller difference may be the time that a message has taken

// noteAgentTime takes the time of a message that has just arrived.
export function noteAgentTime(time) {
  const difference = time - Date.now();
  if (!Number.isNaN(difference)) agentAhead = Math.abs(difference) > latencyMax ? difference : 0;
}

// agentTime converts a time of the browser's clock, by default the present.
export const agentTime = (time = Date.now()) => time + agentAhead;

export function duration(since) {
  const seconds = Math.max(0, (agentTime() - since) / 1000);
  if (seconds < 120) return `${Math.floor(seconds)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 172800) return `${Math.floor(seconds / 3600)} h`;
  return `${Math.floor(seconds / 86400)} days`;
}

export const ago = (time) => `${duration(time)} ago`;

// --- Elements ---

// h returns a new element. Properties are attributes, except width.
export function h(name, properties, ...children) {
  const e = document.createElement(name);
  for (const [key, value] of Object.entries(properties ?? {})) {
    if (key === 'width') e.style.width = value;
    else if (value !== null && value !== undefined && value !== false) e.setAttribute(key, value);
  }
  e.append(
    ...children.flat(Infinity).filter((c) => c !== '' && c !== null && c !== undefined && c !== false),
  );
  return e;
}

// name returns an element for text from members. Right-to-left text does not affect its surroundings.
export const name = (text) => h('bdi', null, visible(text));

export const sentence = (text) => text && `${text[0].toUpperCase()}${text.slice(1)}${text.endsWith('.') ? '' : '.'}`;

const graphemes = new Intl.Segmenter();

// shorten truncates a text to about length UTF-16 units, but not inside a character such as an emoji.
export function shorten(text, length) {
  if (text.length <= length) return text;
  const { index } = graphemes.segment(text).containing(length);
  // One letter can have hundreds of accents.
  return `${text.slice(0, index || length).toWellFormed()}…`;
}

// exact returns an element for a text in which each space matters. A click selects all of it.
export const exact = (text) => h('bdi', { class: 'exact' }, visible(text));

// remedyLine returns an element for the next step of a concern, in the words of serf doctor.
export const remedyLine = (remedy) => remedy && h('p', { class: 'remedy' }, h('b', null, 'Next: '), name(remedy));

// memberButton returns a button that opens the dialog of a member.
export const memberButton = (text) => h('button', { class: 'link', 'data-member': text, 'aria-haspopup': 'dialog' }, name(text));

// nameList returns elements for up to four names, or for three and the number of the others.
export function nameList(names, build = (text) => name(shorten(text, 60))) {
  const shown = names.slice(0, names.length === 4 ? 4 : 3);
  const parts = shown.flatMap((n, i) => [i ? ', ' : '', build(n)]);
  return names.length > shown.length ? [...parts, ` and ${format(names.length - shown.length)} more`] : parts;
}

// othersRow returns the item of updateList that stands for n omitted ones, or none.
export const othersRow = (n) =>
  n > 0 ? [{ key: null, version: [n], build: () => h('li', { class: 'muted' }, `and ${count(n, 'other')}`) }] : [];

const built = new WeakMap(); // the key and the version of each element of a list

// updateList gives parent one element for each item. An item has a key, a version, which contains
// everything that the element shows, and a function that builds the element. It is called only for
// new versions, so the work depends on the number of changes. Elements with a known key are reused,
// so that the focus and the scroll position stay.
export function updateList(parent, items) {
  const keys = new Set(items.map((item) => item.key));
  const known = new Map([...parent.children].map((e) => [built.get(e).key, e]));
  let at = parent.firstChild;
  for (const { key, version, build } of items) {
    while (at && !keys.has(built.get(at).key)) at = remove(at);
    let e = known.get(key);
    if (!e) e = build();
    else if (version.some((value, i) => value !== built.get(e).version[i])) adapt(e, build());
    built.set(e, { key, version });
    if (at && at.nextSibling === e) at = remove(at); // it moves down, and e keeps the focus
    if (at === e) at = at.nextSibling;
    else parent.insertBefore(e, at);
  }
  while (at) at = remove(at);
}

// update gives parent new children. It reuses elements of the same type.
export function update(parent, children) {
  let at = parent.firstChild;
  for (const child of children) {
    if (at?.nodeName !== child.nodeName) {
      parent.insertBefore(child, at);
      continue;
    }
    adapt(at, child);
    at = at.nextSibling;
  }
  while (at) at = remove(at);
}

function remove(node) {
  const next = node.nextSibling;
  node.remove();
  return next;
}

function adapt(old, child) {
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== child.data) old.data = child.data;
    return;
  }
  for (const a of [...old.attributes])
    if (a.name !== 'style' && !child.hasAttribute(a.name)) old.removeAttribute(a.name);
  for (const a of child.attributes)
    if (a.name !== 'style' && old.getAttribute(a.name) !== a.value) old.setAttribute(a.name, a.value);
  if (old.style.width !== child.style.width) old.style.width = child.style.width;
  update(old, [...child.childNodes]);
}
