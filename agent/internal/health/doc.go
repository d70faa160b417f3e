// Package health records what has gone wrong around an agent: why members have failed, the latest
// incidents, and how far the view can be trusted. It is told what has happened and answers
// questions. It sends nothing, and does not know the state machine or the event loop.
package health
