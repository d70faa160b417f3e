//go:build real

package recipes

// webhook is a site for nginx that logs the body of each request. nginx reads a body only if it
// passes the request on.
const webhook = `log_format body escape=none $request_body;
server {
  listen 80;
  location /hook { access_log /root/posted body; proxy_pass http://127.0.0.1/ok; }
  location /ok { return 200; }
}`

// Two members fail together, and one has a quotation mark in its name.
func testChat(s *site) {
	h := s.newHost("web1")
	h.write("/etc/nginx/sites-available/default", webhook)
	h.write("/etc/serf-chat.curl", `url = "http://127.0.0.1/hook"`)
	h.write("/root/chat", s.printed(s.heading, "#!/bin/sh"))
	h.sh("service nginx start")
	h.feed("sh /root/chat", "db1\t10.0.0.1\t\t\ndb\"2\t10.0.0.2\t\t\n")
	h.await("jq -j .text /root/posted", "^Failed: db1\ndb\"2\n$")
}
