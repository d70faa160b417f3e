// This module draws the values that all members share.

import { ago, count, exact, format, h, name, sentence, shorten, updateList } from './view.js';

const rowsMax = 10; // until the user asks for all

const $ = (id) => document.getElementById(id);

// author returns who has made a change. A stored value may have only the member.
const author = ({ by, user }) => (user ? `${user} on ${by}` : by);

function valueRow([key, change]) {
  const time = change.time * 1000;
  const when = time ? ago(time) : '';
  const build = () =>
    h(
      'tr',
      null,
      h('td', null, name(key)),
      h('td', null, exact(change.value)),
      h('td', null, name(shorten(author(change), 80))),
      h('td', { title: time > 0 && new Date(time).toLocaleString('en-GB') }, when),
    );
  return { key, version: [change, when], build };
}

// matchingValues returns pairs of a name and its last change, for the values that contain all words
// of search. The latest change comes first, because it is the first suspect in an incident.
export function matchingValues({ changes }, search) {
  const words = search.toLowerCase().split(/\s+/);
  const matches = ([key, { value }]) => words.every((word) => `${key}=${value}`.toLowerCase().includes(word));
  return changes.filter(matches).toSorted(([x, a], [y, b]) => b.time - a.time || (x < y ? -1 : 1));
}

// drawValues draws the table. values is that of cluster.js, and found the result of matchingValues.
export function drawValues({ problem }, found, showsAll) {
  $('values').hidden = !found.length && !problem;
  $('values-problem').hidden = !problem;
  $('values-problem').textContent = sentence(problem);
  $('value-list').hidden = !found.length;
  updateList($('value-list').tBodies[0], (showsAll ? found : found.slice(0, rowsMax)).map(valueRow));
  $('more-values').hidden = found.length <= rowsMax;
  $('more-values').textContent = showsAll ? `Show the latest ${format(rowsMax)}` : `Show all ${count(found.length, 'value')}`;
}
