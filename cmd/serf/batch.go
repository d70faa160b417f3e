package main

import (
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"
)

// batchLimit is the value of -batch. The zero value means that the flag is not given.
type batchLimit struct {
	n         int
	isPercent bool
}

func parseBatch(c *cli.Context) (batchLimit, error) {
	digits, isPercent := strings.CutSuffix(c.String("batch"), "%")
	n, err := strconv.Atoi(digits)
	isInRange := n >= 1 && (!isPercent || n <= 100)
	switch {
	case !c.IsSet("batch") && c.Bool("keep-going"):
		return batchLimit{}, failure("-keep-going requires -batch.")
	case c.IsSet("batch") && (err != nil || !isInRange):
		return batchLimit{}, failure("Invalid -batch %q: want a positive number, or 1%% to 100%%.", c.String("batch"))
	}
	return batchLimit{n, isPercent}, nil
}

// ofRun returns the size of a batch for these members, or 0 without -batch. Members in maintenance
// run the script too, but do not count, because they stay out of service.
func (b batchLimit) ofRun(members serverList, service string) int {
	return b.size(members.available(service), len(members))
}

// ofRelease returns the size of a batch for these servers of a service, which is at least 1.
func (b batchLimit) ofRelease(servers serverList, service string) int {
	return max(1, b.size(servers.available(service), len(servers.present())))
}

func (b batchLimit) size(available, all int) int {
	switch {
	case !b.isPercent:
		return b.n
	case b.n == 100:
		// No member has to wait for a second batch, even if it returns during the command.
		return max(1, all)
	}
	// If four of eight servers have failed, half of all servers would be all that still work.
	return max(1, available*b.n/100)
}
