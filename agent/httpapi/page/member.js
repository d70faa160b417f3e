// This module describes one member: why it has failed, what to do next, and what has changed.

import { outageLook, outageText, outages, services, tagPrefixes, versionText } from './services.js';
import { ago, clock, h, looks, name, remedyLine, sentence, shorten, symbols, update, updateList, visible } from './view.js';

export const eventTexts = {
  'member-join': 'joined',
  'member-leaving': 'leaving',
  'member-leave': 'left',
  'member-failed': 'failed',
  'member-update': 'changed',
  'member-reap': 'removed',
};

const causeTexts = { stopped: 'agent stopped', 'no-response': 'no response', 'key-mismatch': 'key mismatch' };

// causeText returns the cause of a failure in a few words, or '' if there is none.
export function causeText(failure) {
  if (!failure) return '';
  return causeTexts[failure.cause] ?? `reported by ${failure.reporter ?? 'another member'}`;
}

// failureText is causeText for a member that has failed. The agent knows only causes since its start.
export const failureText = (m) => causeText(m.last_failure) || 'cause not known here';

// isRemembered reports whether an event only makes known a member that had departed before the agent
// started.
export const isRemembered = (event, m) =>
  event.event === 'member-update' && !m.previous && (m.status === 'failed' || m.status === 'left');

export const hostPort = ({ address, port }) => (address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`);

// buildAddress returns an element for the address and port. A narrow column wraps it before the port.
export const buildAddress = (m) => h('span', null, hostPort(m).replace(/:\d+$/, ''), h('wbr'), `:${m.port}`);

// details returns texts for what an event says about one of its members: the cause of its failure,
// or the changes of its address, services and tags.
export function details(m) {
  if (m.last_failure) return [causeText(m.last_failure)];
  if (!m.previous) return [];
  const before = new Map(Object.entries(m.previous.tags)),
    after = new Map(Object.entries(m.tags));
  const list = hostPort(m.previous) === hostPort(m) ? [] : [`${hostPort(m.previous)} → ${hostPort(m)}`];
  const old = new Map(services(m.previous).map((s) => [s.service, s]));
  for (const s of services(m)) {
    const { state = 'up', reason } = old.get(s.service) ?? {};
    if (s.state === state && s.reason === reason) continue;
    list.push(outageText(s, s.state === 'up' ? 'came back' : 'went down'));
    for (const tags of [before, after]) for (const prefix of tagPrefixes) tags.delete(prefix + s.service);
  }
  for (const [key, value] of after) {
    if (!before.has(key)) list.push(`+${key}=${value}`);
    else if (before.get(key) !== value) list.push(`${key}: ${before.get(key) || '""'} → ${value || '""'}`);
  }
  for (const [key, value] of before) if (!after.has(key)) list.push(`−${key}=${value}`);
  return list;
}

// withName returns a command for sh, zsh or fish that ends with the name of a member. It returns null
// for names that a terminal, the encoding or the program would change.
function withName(command, text) {
  if (/[\p{C}\p{Zl}\p{Zp}\ufffd]/u.test(text) || text === '-v' || text === '--version') return null;
  // Backslashes stand outside the quotes, because fish interprets them inside.
  const word = /^[\w./:@-]+$/.test(text) ? text : `'${text.replace(/['\\]/g, "'\\$&'")}'`;
  return `${command} ${text.startsWith('-') ? '-- ' : ''}${word}`;
}

// nextSteps returns pairs of a purpose and a command.
function nextSteps(m, concerns) {
  const doctor = (m.self ? null : withName('serf doctor', m.name)) ?? 'serf doctor';
  // The remedy of a concern names only one of its members.
  const prune = m.status === 'left' && concerns.length > 0 && withName('serf force-leave -prune', m.name);
  if (prune) return [['If it is gone for good', prune]];
  if (m.status === 'left' || m.status === 'leaving' || outages(m).length) return [];
  if (m.status === 'alive') return [[m.self ? 'Test this agent' : 'Test the path to it', doctor]];
  const cause = m.last_failure?.cause;
  return [
    [cause === 'stopped' ? 'If it does not come back after you start its agent' : 'Find out what is wrong now', doctor],
    cause === 'key-mismatch'
      ? ['Compare the keys here and on its host', 'serf keys -list']
      : ['If it is gone for good', withName('serf force-leave', m.name)],
  ].filter(([, command]) => command);
}

function buildFailure({ status, last_failure: failure }) {
  const isCurrent = status === 'failed';
  const { cause, detail, reporter, time } = failure;
  const source = reporter && cause !== 'reported' && [' Also reported by ', name(reporter), '.'];
  return h(
    'div',
    { class: `cause ${isCurrent ? 'bad' : 'warn'}` },
    h('b', null, isCurrent ? 'Cause: ' : 'Last failure: ', name(causeText(failure))),
    h('p', null, sentence(detail) ?? 'This agent has not verified the failure. The reporting member’s page may have details.', source),
    h('p', { class: 'muted' }, `Failed at ${clock(time)}, ${ago(Date.parse(time))}`),
  );
}

// buildEarlierFailure is about a failure that this agent has not seen.
const buildEarlierFailure = ({ since }) =>
  h(
    'div',
    { class: 'cause bad' },
    h('b', null, 'Cause: not known here'),
    h('p', null, 'This agent did not see the failure. A member that was running at that time may know the cause: run serf doctor there.'),
    since && h('p', { class: 'muted' }, `Failed since ${clock(since)}, ${ago(Date.parse(since))}`),
  );

const buildConcern = ({ text, remedy }) => h('div', { class: 'cause warn' }, h('b', null, name(text)), remedyLine(remedy));

// buildService returns the line of a service that is up, such as "http: up, port 8080, v2".
function buildService(m, { service }) {
  const port = Number(m.tags[`port_${service}`]); // 0 if there is nothing to connect to
  return h('li', null, name(`${service}: ${['up', port && `port ${port}`, versionText(m, service)].filter(Boolean).join(', ')}`));
}

const buildStep = ([purpose, command]) =>
  h(
    'li',
    null,
    purpose,
    ':',
    h('div', { class: 'command' }, h('code', null, command), h('button', { 'data-copy': '' }, 'Copy')),
  );

// buildOutage leads to the reason of an outage, which only the member knows, or to its end.
function buildOutage(m, s) {
  const [purpose, command] = {
    down: ['See the cause', 'serf doctor'],
    deploying: ['See the run and its checks', 'serf info'],
    drained: ['Put it back in service', withName('serf tags -delete', `drain_${s.service}`)],
  }[s.state];
  return h(
    'div',
    { class: `cause ${outageLook(s)}` },
    h('b', null, name(outageText(s, 'went down'))),
    h('p', { class: 'muted' }, s.since ? `At ${clock(s.since)}, ${ago(Date.parse(s.since))}` : 'This agent did not see when it happened.'),
    command && h('ul', null, buildStep([[purpose, ', on ', name(shorten(m.name, 60))], command])),
  );
}

function buildFacts(m, self, concerns) {
  const host = self ? name(shorten(self.name, 60)) : 'this agent';
  const look = looks[m.status] ?? 'gone',
    steps = nextSteps(m, concerns),
    up = m.status === 'alive' ? services(m).filter((s) => s.state === 'up') : [],
    tags = Object.entries(m.tags);
  return [
    h(
      'p',
      { class: 'state' },
      h('span', { class: look }, `${symbols[look]} ${m.status}`),
      buildAddress(m),
      m.self && h('span', { class: 'muted' }, 'this agent'),
    ),
    h('ul', { id: 'member-services' }, up.map((s) => buildService(m, s))),
    h(
      'div',
      null,
      outages(m).map((s) => buildOutage(m, s)),
      m.last_failure ? buildFailure(m) : m.status === 'failed' && buildEarlierFailure(m),
      concerns.map(buildConcern),
    ),
    h('div', null, steps.length > 0 && [h('h3', null, 'Next steps, on ', host), h('ul', null, steps.map(buildStep))]),
    h(
      'div',
      null,
      tags.length > 0 && [
        h('h3', null, 'Tags'),
        h('dl', null, tags.map(([key, value]) => [h('dt', null, name(key)), h('dd', null, name(value))])),
      ],
    ),
  ];
}

// buildDetails returns an element for the result of details.
export const buildDetails = (list) => list.length > 0 && h('div', { class: 'details' }, list.map(name));

// buildTime returns the time of an event.
export const buildTime = (time) => h('time', { datetime: new Date(time).toISOString() }, clock(time));

function buildChange(change) {
  const { event, time, member } = change;
  const text = isRemembered(change, member) ? `this agent learned that it had ${member.status} earlier` : eventTexts[event];
  return h(
    'li',
    null,
    buildTime(time),
    h('div', null, h('span', { class: event === 'member-failed' && 'bad' }, text), buildDetails(details(member))),
  );
}

// drawMember fills the dialog of a member. m is undefined if the agent does not know it. history is
// that of cluster.js, self the member of this agent, and concerns has those about m.
export function drawMember(title, m, history, self, concerns) {
  const $ = (id) => document.getElementById(id);
  $('member-title').textContent = visible(title);
  update($('member-facts'), m ? buildFacts(m, self, concerns) : [h('p', null, 'This agent does not list this member.')]);
  updateList(
    $('member-history'),
    history.changes.map((change) => ({ key: change, version: [clock(change.time)], build: () => buildChange(change) })),
  );
  $('no-history').hidden = history.changes.length > 0;
  $('no-history').textContent = sentence(history.problem) || 'No changes in this agent’s recent events.';
}

// copy selects the command before a button, and puts it on the clipboard.
export function copy(button) {
  getSelection().selectAllChildren(button.previousElementSibling);
  if (document.execCommand('copy')) button.textContent = 'Copied'; // navigator.clipboard needs TLS
}
