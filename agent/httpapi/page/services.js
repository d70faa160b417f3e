// This module reads services from the tags of members, and counts their servers.

import { count, format, h, memberButton, name, nameList, othersRow, shorten, updateList } from './view.js';

const servicesMax = 12;
const releasesMax = 4; // of one service

export const tagPrefixes = ['port_', 'down_', 'drain_', 'deploying_', 'installing_'];

const isPort = (value = '') => /^\d+$/.test(value) && Number(value) <= 65535;

// services returns the services in the tags of a member, each with the state up, down, drained or
// deploying. While a check fails, the tag drain_NAME is set or a run drains the service, the agent
// announces port_NAME as down_NAME. A run adds the tag deploying_NAME. The rules are those of the Go
// package agent/shared/servicetag.
export function services({ tags, down_since: times }) {
  const list = [];
  for (const key in tags) {
    const isUp = key.startsWith('port_');
    if (!(isUp || key.startsWith('down_')) || !isPort(tags[key])) continue;
    const service = key.slice('port_'.length),
      reason = tags[`drain_${service}`];
    if (!service) continue;
    if (isUp) list.push({ service, state: 'up' });
    else if (!isPort(tags[`port_${service}`])) {
      const since = times && Object.hasOwn(times, service) ? times[service] : undefined;
      const state = reason !== undefined ? 'drained' : `deploying_${service}` in tags ? 'deploying' : 'down';
      list.push({ service, state, reason, since });
    }
  }
  return list;
}

// outages returns the services that are not up on an alive member.
export const outages = (m) => (m.status === 'alive' ? services(m).filter((s) => s.state !== 'up') : []);

// outageText returns "http drained: disk", "http deploying", or the name of the service followed by verb.
export const outageText = ({ service, state, reason }, verb) =>
  `${service} ${state === 'up' || state === 'down' ? verb : state}${state === 'drained' && reason ? `: ${reason}` : ''}`;

// needsAttention returns whether an outage is listed. The agent reports a deploy that takes too long.
export const needsAttention = ({ state }) => state !== 'deploying';

export const outageLook = (s) => serverLooks[s.state];

const unfinished = 'unfinished'; // the version during an install, and after one that has failed

const commitState = (tags, service) => tags[`uncommitted_${service}`];

// versionText returns the version of a server for people: its name, or '' if it has none or is
// installing one.
export function versionText({ tags }, service) {
  const version = tags[`release_${service}`] || tags.release || '';
  if (version !== unfinished) return version;
  return isInstalling(tags, service) ? '' : 'no finished install';
}

const isInstalling = (tags, service) =>
  tags[`release_${service}`] === unfinished && ['installing_', 'deploying_', 'reverting_'].some((prefix) => prefix + service in tags);

// progress returns the versions that a server is installing, on which it has failed, that it has
// given up in an undo, and that it has without a commit. A server has a version after any install,
// so failed_login=3 is a user's tag.
function progress({ tags }, service) {
  const hasVersion = Boolean(tags[`release_${service}`]);
  return {
    installing: tags[`installing_${service}`],
    failed: hasVersion && tags[`failed_${service}`],
    undone: hasVersion && tags[`undone_${service}`],
    uncommitted: commitState(tags, service) === 'installed' && tags[`release_${service}`],
    interrupted: commitState(tags, service) === 'interrupted' && tags[`release_${service}`],
  };
}

// installOutcome returns the look and text for an event's member whose install has ended, or null.
// It must see the events in order: earlier keeps the old and the requested version of each install
// in progress.
export function installOutcome(m, earlier) {
  for (const { service } of m.previous ? services(m) : []) {
    const [before, after] = [m.previous.tags, m.tags].map((tags) => tags[`release_${service}`]);
    const key = JSON.stringify([m.name, service]);
    if (after === unfinished) {
      if (before !== unfinished) earlier.set(key, { old: before });
      const { installing } = progress(m, service);
      if (installing) earlier.set(key, { ...earlier.get(key), requested: installing });
      const failed = m.tags[`reverting_${service}`];
      if (failed && failed !== m.previous.tags[`reverting_${service}`])
        return { service, look: 'bad', text: `failed to install ${service} ${failed}` };
      const hasEnded = `deploying_${service}` in m.previous.tags && !(`deploying_${service}` in m.tags);
      // Each install serves for a while before it succeeds, so this is not yet a failure.
      if (hasEnded) return { service, isOpen: true, look: 'warn', text: `has not finished installing ${service}` };
    } else if (after && after !== before) {
      const { old, requested } = before === unfinished ? (earlier.get(key) ?? {}) : { old: before };
      earlier.delete(key);
      const { failed, undone } = progress(m, service);
      // A server whose tags are full does not announce a failure, and only has its old version
      // again.
      const hasReverted = failed || undone || (old === after && requested !== after);
      if (hasReverted) return { service, look: 'warn', text: `reverted to ${service} ${after}` };
      if (old === after) return { service, look: false, text: `reinstalled ${service} ${after}` };
      return { service, look: false, text: `installed ${service} ${after}${old ? `, replacing ${old}` : ''}` };
    } else if (progress(m, service).interrupted && !progress(m.previous, service).interrupted) {
      return { service, look: 'warn', text: `lost contact with the release of ${service} ${after}, which is not committed` };
    }
  }
  return null;
}

// downSince returns the field down_since of a member after a change of its tags at a time.
export function downSince(before, after, time) {
  const old = outages(before);
  const since = (s) => (old.find((o) => o.service === s.service && o.state === s.state) ?? { since: time }).since;
  return Object.fromEntries(outages(after).map((s) => [s.service, since(s)]));
}

const serverLooks = { up: 'ok', down: 'warn', failed: 'bad', deploying: 'busy', drained: 'gone' };

// A tally has the number of servers in each state of serverLooks, and their total.
const newTally = () => ({
  total: 0, up: 0, down: 0, failed: 0, deploying: 0, drained: 0,
  left: 0, // not part of the total
  releases: new Map(), // numbers of alive servers by the tag release_NAME, or else release
  // their names by version
  progress: { installing: new Map(), failed: new Map(), undone: new Map(), uncommitted: new Map(), interrupted: new Map() },
});

// countServers returns a tally for each service.
export function countServers(members) {
  const servers = new Map();
  for (const m of members) {
    for (const { service, state } of services(m)) {
      if (!servers.has(service)) servers.set(service, newTally());
      addServer(servers.get(service), m, service, state);
    }
  }
  return servers;
}

function addServer(tally, m, service, state) {
  if (m.status === 'left' || m.status === 'leaving') {
    tally.left++;
    return;
  }
  tally.total++;
  const steps = progress(m, service);
  if (m.status === 'failed') {
    tally.failed++;
    addSteps(tally, m, { failed: steps.failed }); // that version may have taken its host down
    return;
  }
  tally[state]++;
  const release = versionText(m, service);
  if (!isInstalling(m.tags, service)) tally.releases.set(release, (tally.releases.get(release) ?? 0) + 1);
  addSteps(tally, m, steps);
}

function addSteps(tally, m, steps) {
  for (const [step, version] of Object.entries(steps)) {
    if (!version) continue;
    const names = tally.progress[step];
    if (!names.has(version)) names.set(version, []);
    names.get(version).push(m.name);
  }
}

// progressLines returns what to say about the releases that are in progress or have failed.
function progressLines({ progress: { installing, failed, undone, uncommitted, interrupted }, releases, total }) {
  const lines = [];
  for (const [version, names] of installing) {
    const done = `; ${format(releases.get(version) ?? 0)} of ${format(total)} done`;
    lines.push({ look: 'busy', version, verb: 'is being installed', names, end: done });
  }
  for (const [version, names] of interrupted) lines.push({ look: 'warn', version, verb: 'is not committed, and remains', names });
  for (const [version, names] of uncommitted)
    if (!installing.has(version)) lines.push({ look: 'busy', version, verb: 'is not committed, and runs', names });
  for (const [version, names] of failed) lines.push({ look: 'bad', version, verb: 'failed', names });
  for (const [version, names] of undone)
    if (!failed.has(version)) lines.push({ look: 'warn', version, verb: 'was undone', names });
  return lines.slice(0, releasesMax);
}

const buildProgress = ({ look, version, verb, names, end }) =>
  h('p', { class: look }, name(shorten(version, 40)), ` ${verb} on `, nameList(names, memberButton), end);

// releaseTexts returns pairs such as "v2" and " on 3", the most common release first. It returns none
// if no server has the tag.
function releaseTexts(releases) {
  if (![...releases.keys()].some(Boolean)) return [];
  const texts = [...releases]
    .toSorted(([x, a], [y, b]) => b - a || (x < y ? -1 : 1))
    .map(([release, n]) => [shorten(release, 40) || 'no tag', ` on ${format(n)}`]);
  return texts.length > releasesMax ? [...texts.slice(0, releasesMax - 1), ['and ', count(texts.length - releasesMax + 1, 'other')]] : texts;
}

function buildReleases(texts) {
  const parts = texts.map(([release, number], i) => [i ? ', ' : '', name(release), number]);
  return texts.length > 0 && h('p', { class: 'muted' }, texts.length > 1 ? 'releases: ' : 'release: ', parts);
}

function buildNumbers(n, states) {
  // Servers that have left are routine with autoscaling, and matter only if no other remains.
  if (!n.total) return h('span', null, h('span', { class: 'bad' }, 'no server'), `, ${format(n.left)} left the cluster`);
  return h(
    'span',
    null,
    h('span', { class: !n.up && 'bad' }, `${format(n.up)} of ${format(n.total)} up`),
    states.filter((s) => s !== 'up').map((s) => [', ', h('span', { class: serverLooks[s] }, `${format(n[s])} ${s}`)]),
  );
}

function serviceRow([service, n]) {
  const states = Object.keys(serverLooks).filter((s) => n[s]);
  const releases = releaseTexts(n.releases);
  const lines = progressLines(n);
  const build = () =>
    h(
      'li',
      null,
      name(shorten(service, 60)),
      h(
        'span',
        { class: 'bar', 'aria-hidden': 'true' },
        states.map((s) => h('i', { class: serverLooks[s], width: `${(100 * n[s]) / n.total}%` })),
      ),
      buildNumbers(n, states),
      buildReleases(releases),
      lines.map(buildProgress),
    );
  const numbers = Object.keys(serverLooks).map((s) => n[s]);
  return { key: service, version: [...numbers, n.left, JSON.stringify([releases, lines])], build };
}

const shareUp = (n) => (n.total ? n.up / n.total : 0);

// byUrgency puts the services with a problem first, because the list omits the last ones.
const byUrgency = ([x, a], [y, b]) =>
  shareUp(a) - shareUp(b) || progressLines(b).length - progressLines(a).length || (x < y ? -1 : 1);

export function drawServices({ servers }) {
  const $ = (id) => document.getElementById(id);
  $('services').hidden = !servers.size;
  const sorted = [...servers].toSorted(byUrgency);
  const rows = sorted.slice(0, servicesMax).map(serviceRow);
  updateList($('service-list'), [...rows, ...othersRow(servers.size - servicesMax)]);
}
