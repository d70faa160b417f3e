package config

import "serf/agent/shared/servicetag"

// The commands cannot import agent/internal, so they read the tags of services through these types.
type (
	// ServiceTags holds the tags of a member. Its methods return the services and their states.
	ServiceTags = servicetag.Tags
	// ServiceName is the name of a service. Its methods return the keys of the service's tags.
	ServiceName = servicetag.Name
)
