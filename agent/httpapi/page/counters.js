// This module says what a growing error counter means.

const recently = 60000;

// routine counters grow with ordinary failures of other members, or with work that loses nothing.
const routine = new Set([
  'departures_unverified',
  'events_forgotten',
  'events_replaced',
  'pings_for_others_refused',
  'run_requests_refused',
  'strangers_passed_over',
]);

// texts explain the counters that users see most.
const texts = {
  packets_dropped: 'packets dropped because this agent read them too slowly',
  packets_unsent: 'packets not sent because the network or send buffer was full',
  packets_wrong_key: 'packets from a host with a different encryption key',
  name_conflicts: 'reports of a second agent using a member\'s name',
  event_queue_dropped: 'events dropped because too many were sent',
  streams_refused: 'connections rejected because too many were open',
};

// growingCounters returns the counters that need attention. times has when each counter grew last.
export const growingCounters = (times) =>
  [...times]
    .filter(([counter, time]) => Date.now() - time < recently && !routine.has(counter))
    .map(([counter]) => ({ counter, text: texts[counter] ?? counter.replaceAll('_', ' ') }));
