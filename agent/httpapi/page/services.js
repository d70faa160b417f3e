// This module reads services from the tags of members, and counts their servers.

import { count, format, h, name, othersRow, shorten, updateList, visible } from './view.js';

const servicesMax = 12;

export const tagPrefixes = ['port_', 'down_', 'drain_'];

// services returns the services in the tags of a member, each with the state up, down or drained.
// While a check fails or the tag drain_NAME is set, the agent announces port_NAME as down_NAME.
export function services({ tags, down_since: times }) {
  const list = [];
  for (const key in tags) {
    const isUp = key.startsWith('port_');
    if (!(isUp || key.startsWith('down_')) || !/^\d+$/.test(tags[key])) continue;
    const service = key.slice('port_'.length),
      reason = tags[`drain_${service}`];
    if (isUp) list.push({ service, state: 'up' });
    else if (!(`port_${service}` in tags)) {
      const since = times && Object.hasOwn(times, service) ? times[service] : undefined;
      list.push({ service, state: reason === undefined ? 'down' : 'drained', reason, since });
    }
  }
  return list;
}

// outages returns the services that are down or drained on an alive member.
export const outages = (m) => (m.status === 'alive' ? services(m).filter((s) => s.state !== 'up') : []);

// outageText returns "http drained: disk", or the name of the service followed by verb.
export const outageText = ({ service, state, reason }, verb) =>
  `${service} ${state === 'drained' ? `drained${reason && `: ${reason}`}` : verb}`;

export const outageLook = ({ state }) => (state === 'drained' ? 'gone' : 'warn');

// downSince returns the field down_since of a member after a change of its tags at a time.
export function downSince(before, after, time) {
  const old = outages(before);
  const since = (s) => (old.find((o) => o.service === s.service && o.state === s.state) ?? { since: time }).since;
  return Object.fromEntries(outages(after).map((s) => [s.service, since(s)]));
}

// downText describes the services that are down but not drained, or returns ''.
export function downText({ down, servers }) {
  const members = down.filter((m) => outages(m).some((s) => s.state === 'down'));
  if (!members.length) return '';
  const affected = [...servers].filter(([, n]) => n.down);
  const what = affected.length > 1 ? `${affected.length} services are` : `${visible(shorten(affected[0][0], 60))} is`;
  return `${what} down on ${members.length > 1 ? count(members.length, 'member') : visible(shorten(members[0].name, 60))}`;
}

const serverLooks = { up: 'ok', down: 'warn', failed: 'bad', drained: 'gone' };

// countServers returns for each service how many of its servers are in each state of serverLooks.
export function countServers(members) {
  const servers = new Map();
  for (const m of members) {
    for (const { service, state } of services(m)) {
      if (!servers.has(service)) servers.set(service, { total: 0, up: 0, down: 0, failed: 0, drained: 0 });
      const n = servers.get(service);
      n.total++;
      n[m.status === 'failed' ? 'failed' : state]++;
    }
  }
  return servers;
}

export function drawServices({ servers }) {
  const $ = (id) => document.getElementById(id);
  $('services').hidden = !servers.size;
  const sorted = [...servers].toSorted(([x, a], [y, b]) => a.up / a.total - b.up / b.total || (x < y ? -1 : 1));
  const rows = sorted.slice(0, servicesMax).map(([service, n]) => ({
    key: service,
    version: Object.values(n),
    build: () => {
      const states = Object.keys(serverLooks).filter((s) => n[s]);
      return h(
        'li',
        null,
        name(service),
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
      );
    },
  }));
  updateList($('service-list'), [...rows, ...othersRow(servers.size - servicesMax)]);
}
