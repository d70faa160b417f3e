// This module reads services from the tags of members, and counts their servers.

import { count, format, h, name, othersRow, shorten, updateList } from './view.js';

const servicesMax = 12;
const releasesMax = 4; // of one service

export const tagPrefixes = ['port_', 'down_', 'drain_', 'deploying_'];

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

// installOutcome returns the look and text for an event's member whose install has ended, or null.
// It must see the events in order: earlier keeps the versions from before the installs in progress.
export function installOutcome(m, earlier) {
  for (const { service } of m.previous ? services(m) : []) {
    const [before, after] = [m.previous.tags, m.tags].map((tags) => tags[`release_${service}`]);
    const key = JSON.stringify([m.name, service]);
    if (after === unfinished) {
      if (before !== unfinished) earlier.set(key, before);
      const failed = m.tags[`reverting_${service}`];
      if (failed && failed !== m.previous.tags[`reverting_${service}`])
        return { service, look: 'bad', text: `failed to install ${service} ${failed}` };
      const hasEnded = `deploying_${service}` in m.previous.tags && !(`deploying_${service}` in m.tags);
      // Each install serves for a while before it succeeds, so this is not yet a failure.
      if (hasEnded) return { service, isOpen: true, look: 'warn', text: `has not finished installing ${service}` };
    } else if (after && after !== before) {
      const old = before === unfinished ? earlier.get(key) : before;
      earlier.delete(key);
      if (old === after) return { service, look: 'warn', text: `reverted to ${service} ${after}` };
      return { service, look: false, text: `installed ${service} ${after}${old ? `, replacing ${old}` : ''}` };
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

// countServers returns for each service how many of its servers are in each state of serverLooks,
// and how many of the alive ones have each value of the tag release_NAME, or else release.
export function countServers(members) {
  const servers = new Map();
  for (const m of members) {
    for (const { service, state } of services(m)) {
      if (!servers.has(service)) servers.set(service, { total: 0, up: 0, down: 0, failed: 0, deploying: 0, drained: 0, releases: new Map() });
      const n = servers.get(service);
      n.total++;
      n[m.status === 'failed' ? 'failed' : state]++;
      const release = m.tags[`release_${service}`] || m.tags.release || '';
      if (m.status === 'alive') n.releases.set(release, (n.releases.get(release) ?? 0) + 1);
    }
  }
  return servers;
}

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

export function drawServices({ servers }) {
  const $ = (id) => document.getElementById(id);
  $('services').hidden = !servers.size;
  const sorted = [...servers].toSorted(([x, a], [y, b]) => a.up / a.total - b.up / b.total || (x < y ? -1 : 1));
  const rows = sorted.slice(0, servicesMax).map(([service, n]) => ({
    key: service,
    version: [...Object.keys(serverLooks).map((s) => n[s]), JSON.stringify(releaseTexts(n.releases))],
    build: () => {
      const states = Object.keys(serverLooks).filter((s) => n[s]);
      return h(
        'li',
        null,
        name(shorten(service, 60)),
        h(
          'span',
          { class: 'bar', 'aria-hidden': 'true' },
          states.map((s) => h('i', { class: serverLooks[s], width: `${(100 * n[s]) / n.total}%` })),
        ),
        h(
          'span',
          null,
          h('span', { class: !n.up && 'bad' }, `${format(n.up)} of ${format(n.total)} up`),
          states.filter((s) => s !== 'up').map((s) => [', ', h('span', { class: serverLooks[s] }, `${format(n[s])} ${s}`)]),
        ),
        buildReleases(releaseTexts(n.releases)),
      );
    },
  }));
  updateList($('service-list'), [...rows, ...othersRow(servers.size - servicesMax)]);
}
