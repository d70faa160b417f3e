// Package http tests the HTTP and DNS listeners of agents with the programs that use them:
// Prometheus, curl, nginx and HAProxy. Run it with "make suite SUITE=http".
package http
