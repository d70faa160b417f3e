// Package recipes has only tests. They run the tutorial and the recipes of the manual as they are
// printed, the recipes on hosts with their own files, processes and network, and with Debian's
// nginx, HAProxy, Caddy, Django and serf. They need root:
//
//	go test -tags real ./sim/real/recipes
//
// # The shop
//
// Most of these tests use static files as the application. The shop is a site with Django, with one
// load balancer of each kind, and with clients that behave like browsers. The step "check-shop" of
// CI takes the shop through a good release, a broken release and a loss of power. "make suite
// SUITE=shop" adds a rollback and a crash, and also counts the requests that are lost when a reload
// closes a visitor's connection. Run both on an idle machine: that number grows with the machine's
// load, and on overloaded cores Django's checks time out, so that a good release fails. To test
// another version of Caddy or Traefik, put it first in "PATH". The step "check-recipes" tries the
// shop's streamed response, broken download, WebSocket and large upload, and the assets of two
// versions.
//
// # Rejected lines for the load balancers
//
// Users paste these configurations, so no upgrade corrects a mistake there. A line that repairs one
// case often breaks another. Each of these lines was tried:
//
//   - nginx, "proxy_http_version 1.0": Rails cuts streamed responses short, and a broken download
//     looks complete.
//   - nginx, a fixed "Connection close": No WebSocket opens.
//   - nginx, "keepalive_requests 1", "keepalive 0": Without "Connection: close", each request
//     leaves a local port waiting.
//   - nginx, "Host $http_host": A request without "Host" becomes invalid in HTTP/1.1.
//   - nginx, "Host $host", "Host $host:$server_port": The first drops the port, and the second is
//     wrong behind a forwarded port.
//   - nginx, "location /assets/" outside "location /": It escapes the access rules of "location /",
//     and "POST /assets" misses the application.
//   - nginx, "proxy_next_upstream_tries 2": Requests fail if two servers are down, and assets are
//     missed.
//   - nginx, "proxy_next_upstream timeout": A server that rejects connections loses its share of
//     the requests.
//   - nginx, "proxy_read_timeout 1h": A GET on a hung server no longer goes to another server after
//     60 s.
//   - nginx, "proxy_buffering off": A slow visitor occupies the application.
//   - nginx, "underscores_in_headers on": Visitors can forge their address with "X_Forwarded_For".
//   - nginx, Caddy, "max_fails=3", "fail_duration": A few requests that the application drops take
//     working servers out.
//   - nginx, Caddy, "least_conn": It prefers a server that fails immediately.
//   - Caddy, "stream_close_delay": Caddy 2.6.2 does not start.
//   - Caddy, Traefik, "health_uri", "healthCheck": All requests fail if the application rejects the
//     check.
//   - HAProxy, "timeout tunnel" or "retry-on 404" in the shipped template: An upgrade would
//     override the site's own "defaults".
//   - HAProxy, Caddy, deleting all headers with an underscore: That also deletes headers such as
//     "api_key".
//   - all, deleting "Forwarded" and "X-Forwarded-Host": That also deletes the headers of a trusted
//     proxy.
package recipes
