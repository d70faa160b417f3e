package rpc

import "context"

type renderRequest struct{ File, Problem string }

// runReportRender passes on a report of "serf render". HashiCorp Serf does not know this command.
func (c *conn) runReportRender(seq uint64, q renderRequest) error {
	return c.reply(seq, errorText(c.server.cfg.ReportRender(c.ctx, q.File, q.Problem)))
}

// ReportRender calls [ServerConfig.ReportRender] of the agent, for "serf render". problem says why
// file is stale, and is empty if it is current. Older agents reject the call as an unsupported
// command and close the connection.
func (c *Client) ReportRender(ctx context.Context, file, problem string) error {
	return c.do(ctx, request{command: "report-render", body: encode(renderRequest{file, problem})})
}
