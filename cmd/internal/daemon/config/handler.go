package config

import (
	"errors"

	"serf/cmd/internal/daemon/handler"
)

// Handlers returns the parsed event handlers and the options for their scripts. The error has a
// line for each problem.
func (c Config) Handlers() ([]handler.Handler, handler.Options, error) {
	o := handler.Options{
		Timeout:          c.HandlerTimeout,
		Concurrency:      c.HandlerConcurrency,
		JSON:             c.HandlerStdin == "json",
		ExtraEnvironment: c.HandlerExtraEnvironment,
		AnswerStdoutOnly: c.HandlerAnswerStdoutOnly,
		AnswerTruncate:   c.HandlerAnswerTruncate,
	}
	o.Wait = c.HandlerWait
	if o.Wait == 0 {
		o.Wait = -1 // do not wait; 0 would be the default
	}
	handlers, err := handler.ParseAll(c.EventHandlers)
	return handlers, o, err
}

// HandlerWarnings returns warnings about event handlers whose scripts cannot run now, and about
// the allowed signers file.
func (c Config) HandlerWarnings() []Warning {
	handlers, _, _ := c.Handlers() // none after an error, which Check reports
	var looks []look
	for _, h := range handlers {
		looks = append(looks, func() []Warning {
			if err := h.Check(); err != nil {
				return warningsOf(err)
			}
			return nil
		})
	}
	warnings := unique(allWarnings("event handlers", looks))
	return append(warnings, AsWarnings(c.signersWarnings()...)...)
}

// checkHandlers checks the event handlers and their options.
func (c Config) checkHandlers() []error {
	_, _, err := c.Handlers()
	if err == nil {
		err = errors.Join(append(c.releaseErrors(), c.checkSigners())...)
	}
	errs := problems{err}
	if c.HandlerTimeout < 0 {
		errs.fail("invalid handler_timeout %v: must not be negative", c.HandlerTimeout)
	}
	if c.HandlerWait < 0 {
		errs.fail("invalid handler_wait %v: must not be negative; 0 runs event handlers independently of each other", c.HandlerWait)
	}
	if c.HandlerConcurrency < 1 || c.HandlerConcurrency > handler.ConcurrencyMax {
		errs.fail("invalid handler_concurrency %d: must be between 1 and %d", c.HandlerConcurrency, handler.ConcurrencyMax)
	}
	if c.HandlerStdin != "text" && c.HandlerStdin != "json" {
		errs.fail("invalid handler_stdin '%s': must be text or json", c.HandlerStdin)
	}
	return errs
}
