package render

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"serf/agent/journal"
)

// This file has the errors that say what to write instead, above all in templates that were made
// for consul-template.

const (
	useTag   = `use .Tag "KEY" "DEFAULT" or .Number "KEY" DEFAULT`
	useValue = `for a cluster-wide value, use value "NAME" "DEFAULT"; for a per-server value, ` + useTag + `; for a value from this host, use env "NAME"`
)

// substitutes has the advice for the functions and fields of consul-template and confd.
var substitutes = []struct{ names, advice string }{
	{"nodes node", "use members"},
	{"nomadService connect", `use service "NAME"`},
	{"nomadServices", "use services"},
	{"key keyOrDefault keyExists ls safeLs tree safeTree get gets getv getvs lsdir exists nomadVar", useValue},
	{"secret secrets pkiCert", `serf does not store secrets; use env "NAME", or keep them in another file`},
	{"mustEnv envOrDefault getenv", `use env "NAME", or (or (env "NAME") "DEFAULT")`},
	{"byTag byMeta .Tags .ServiceTags .Meta .ServiceMeta .NodeMeta", "tags are key-value pairs; " + useTag},
	{"timestamp", "omit it, because the file would change on every render"},
	{".NodeAddress .ServiceAddress", "use .Address"},
	{".Name", "only servers and services have this field; for a member, use .Node"},
	{".Status .Checks", "omit it, because service lists only the servers that should get requests; with members, use .Failed"},
	{".Local .Failed", "only the items returned by members have this field"},
	{".Weights", `use .Number "weight" 1`},
}

// substituteFor returns the advice for a function or field as an addition to an error, or "".
func substituteFor(name string) string {
	for _, s := range substitutes {
		if slices.Contains(strings.Fields(s.names), name) {
			return "; instead of " + name + ": " + s.advice
		}
	}
	return ""
}

var (
	undefinedFunction = lazyRegexp(`function "(\w+)" not defined$`)
	tagsField         = lazyRegexp(`\.(Tags|ServiceTags|Meta|ServiceMeta|NodeMeta)\b`)
)

// lazyRegexp compiles expr at its first use, so that the start of other commands is not slowed.
func lazyRegexp(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}

// explainSyntax adds advice to an error of the parser.
func explainSyntax(err error, text string) error {
	if match := undefinedFunction().FindStringSubmatch(err.Error()); match != nil {
		// Functions such as contains and regexMatch usually search the tags of Consul.
		advice := cmp.Or(substituteFor(match[1]), substituteFor(tagsField().FindString(text)))
		return fmt.Errorf("%w: want service, services, members, value, env, replaceAll or a Go text/template function%s", err, advice)
	}
	if strings.ContainsRune(text, noBreakSpace) {
		return fmt.Errorf("%w; %s", err, hasNoBreakSpaces)
	}
	return err
}

// No-break spaces are invisible in an editor.
const (
	noBreakSpace     = '\u00a0'
	hasNoBreakSpaces = "the file contains no-break spaces (U+00A0), possibly pasted from a web page"
)

// explainIndex adds advice to the error of an execution that has indexed an empty list. err may be
// nil.
func explainIndex(err error, empty []query) error {
	if err == nil || !strings.Contains(err.Error(), "out of range") {
		return err
	}
	for _, q := range empty {
		err = fmt.Errorf("%w; the list of %q is empty; put {{with %s}} and {{end}} around the lines that need a server from it", err, q.name, q.call())
	}
	return err
}

func unknownField(field string) error {
	return fmt.Errorf("unknown field .%s: the valid fields are .%s%s", field, strings.Join(fieldNames, ", ."), substituteFor("."+field))
}

// explainPath adds advice to the error about a -template that cannot be read.
func explainPath(err error, path string) error {
	err = fmt.Errorf("cannot read -template: %w", err)
	if strings.LastIndexByte(path, ':') > 1 { // not a drive of Windows
		return fmt.Errorf("%w; instead of IN:OUT:COMMAND, write -template=IN -out=OUT -reload=COMMAND", err)
	}
	return err
}

// query is a call of the template function "service".
type query struct {
	name       string
	isOptional bool
}

// call returns q as a template writes it.
func (q query) call() string {
	if q.isOptional {
		return optionalCall(q.name)
	}
	return fmt.Sprintf("service %q", q.name)
}

// parseQuery reads the arguments of "service". consul-template has the form
// "TAG.NAME@DATACENTER~NEAR|FILTER", and also takes the filter as a second argument.
func parseQuery(text string, options []string) (q query, _ error) {
	name, filter, hasFilter := strings.Cut(text, "|")
	if hasFilter {
		options = append([]string{filter}, options...)
	}
	if i := strings.IndexAny(name, "@~?"); i >= 0 {
		return q, fmt.Errorf("invalid service %q: want service %q; to select servers by tag, add -tag=KEY=VALUE", text, name[:i])
	}
	q.name = name
	for _, option := range options {
		switch option {
		case "optional":
			q.isOptional = true
		case "passing":
			// Only working servers are listed in any case.
		default:
			return q, fmt.Errorf(`invalid option %q: want "optional", "passing" or none, as in service %q, `+
				"because only working servers are listed", option, name)
		}
	}
	return q, nil
}

func missingCheck(service string) error {
	return fmt.Errorf("the service %q has no -check: add -check=%[2]s=/PATH, -check=%[2]s=tcp or -check=%[2]s=none%s",
		service, toWord(service), tagAdvice(service))
}

var errNoChecks = errors.New("services lists only the names given with -check: want at least one -check=NAME=CHECK")

// noServer describes a service that has never had a server.
func noServer(service string) string {
	return fmt.Sprintf("the service %q has no servers yet: no selected member is alive and has the tag port_%[1]s%s", service, tagAdvice(service))
}

// filterNote shows the values of -tag as they have arrived, or returns "". systemd removes their
// backslashes, and they then select no server. unmatched is the result of unmatchedFilter.
func filterNote(tags map[string]string, unmatched string) string {
	var flags strings.Builder
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		flags.WriteString(" -tag=" + journal.QuoteUnprintable(key+"="+tags[key]))
	}
	if flags.String() == "" {
		return ""
	}
	note := " (members are selected by" + flags.String() + ")"
	if unmatched != "" {
		note += "; check -tag first: " + unmatched
	}
	return note
}

// tagAdvice returns an addition to an error about a service whose name Consul reads as TAG.NAME.
func tagAdvice(service string) string {
	i := strings.LastIndexByte(service, '.')
	if i <= 0 {
		return ""
	}
	return fmt.Sprintf("; if %q is a tag, write service %q, and add -tag=KEY=%s", service[:i], service[i+1:], toWord(service[:i]))
}

// emptyListAdvice says how to get a file if a service has no server. On a new site, the template
// needs no change. The {{else}} is for the many programs that reject an empty list.
func emptyListAdvice(service string) string {
	return "start a server, or release the first version; if the list is really meant to be empty at times, write " + optionalCall(service) +
		" and give its range an {{else}}, such as {{else}}server " + standIn + "; for nginx"
}

// optionalCall returns how a template asks for a list that may be empty.
func optionalCall(service string) string { return fmt.Sprintf(`service %q "optional"`, service) }
