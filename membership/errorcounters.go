package membership

type counter struct {
	name string
	n    uint64
}

// ErrorCounters calls yield with each counter of messages and requests that were dropped, rejected
// or ignored. Some also grow in a healthy cluster, or when another member fails. The names are part
// of the statistics and metrics of an agent.
func (s *Stats) ErrorCounters(yield func(name string, n uint64)) {
	s.Limits(yield)
	e, q, w := &s.Events, &s.Queries, &s.Swim
	for _, c := range []counter{
		{"messages_malformed", s.MessageEmpty + s.MessageMalformed + s.StateMalformed + w.Malformed},
		{"messages_unknown", s.MessageUnknown + w.UnknownType},
		{"lamport_times_refused", s.LTimeRefused + e.LTimeRefused + q.LTimeRefused},
		{"lamport_clocks_moved", s.ClocksMoved},
		{"events_missed", e.Missed},
		{"events_replaced", s.EventsReplaced},
		{"other_clusters", w.OtherClusters},
		{"queries_too_old", q.Old},
		{"queries_expired", q.Expired},
		{"strangers_refused", q.AckRefused + q.RelayRefused + q.AnswerStrange},
		{"strangers_passed_over", w.ProbesPassedOver}, // also after a failure in a new cluster
		{"members_refused", w.AliveVersions + w.AliveName + w.AliveMeta + w.AliveAddress + w.AliveRefused},
		{"accusations_refused", w.AccusationFar + w.AccusationName},
		{"name_conflicts", s.Conflicts},
		{"tags_malformed", s.TagsMalformed},
		{"coordinates_malformed", s.Coordinate.PayloadMalformed + s.Coordinate.PayloadVersion},
		{"queries_unknown", s.QueryUnknown},
		{"fetches_failed", s.FetchFailures},
		{"event_offers_dropped", s.OffersDropped},
		{"merges_refused", w.MergeIncompatible + w.MergeRefused},
		{"members_incompatible", w.MergeSkipped},
		{"acks_wrong_source", w.AckSource + w.NackSource},
		{"pings_for_others_unknown", w.ServedRefused},
		// These two are not in Limits, because a failure of many members is enough to reach them.
		{"suspects_unverified", w.SuspectsUnasked},
		{"claims_unverified", w.ClaimsUnverified},
	} {
		yield(c.name, c.n)
	}
}

// Limits calls yield with each of the ErrorCounters that counts how often a limit was reached.
func (s *Stats) Limits(yield func(name string, n uint64)) {
	e, q, w := &s.Events, &s.Queries, &s.Swim
	for _, c := range []counter{
		{"intent_queue_dropped", s.Queued.Dropped + s.Queued.Pruned},
		{"query_queue_dropped", s.QueuedQuery.Dropped + s.QueuedQuery.Pruned},
		{"event_queue_dropped", s.QueuedEvent.Dropped + s.QueuedEvent.Pruned},
		{"events_held_dropped", s.HeldDropped},
		{"events_too_old", e.Old},
		{"events_forgotten", e.Evicted},
		{"events_refused", s.EventRefused},
		{"events_unsent", s.EventLost},
		{"events_out_of_order", s.EventUnordered},
		{"events_same_time_dropped", e.MomentFull},
		{"queries_same_time_dropped", q.MomentFull},
		{"queries_forgotten", q.Forgotten},
		{"queries_refused", q.RunningRefused},
		{"intents_full", s.IntentFull},
		{"members_full", s.MembersFull + w.AliveTableFull},
		{"members_evicted", s.MembersEvicted},
		{"lost_members_forgotten", s.LostForgotten},
		{"answers_unsent", s.SendsDropped + s.SendsFailed},
		{"pings_refused", w.PingsRefused},
		{"pings_for_others_refused", w.ServedFull},
		{"departures_unverified", w.DeparturesUnverified},
		{"messages_too_large", s.MessageTooLarge + e.TooLarge + w.BroadcastRefused},
	} {
		yield(c.name, c.n)
	}
}
