# Prints the metric cpu-ns/op from the output of "go test -bench" as one table. A benchmark's name
# ends in /members=10 or /members=5000, followed by ",hashicorp" for HashiCorp Serf.
function cell(ns) {
	if (ns == "") return "-"
	if (ns < 1e3) return sprintf("%.0f ns", ns)
	if (ns < 1e6) return sprintf(ns < 1e4 ? "%.1f us" : "%.0f us", ns / 1e3)
	return sprintf(ns < 1e7 ? "%.1f ms" : "%.0f ms", ns / 1e6)
}

/^pkg: / { group = $2 ~ /\/sim\// ? "" : substr($2, match($2, /\/agent(\/|$)/) + 1) " " }
/^Benchmark.* cpu-ns\/op/ {
	at = match($1, /\/members=[0-9]+(,hashicorp)?/)
	variant = substr($1, at + 9, RLENGTH - 9)
	call = substr($1, 1, at - 1)
	sub(/^BenchmarkInterface[_\/]?/, "", call)
	if (group == "") gsub(/_/, " ", call)
	sub(/SRV  /, "SRV _", call) # as in _http._tcp
	gsub(/\. /, "._", call)
	call = group call
	if (!(call in seen)) seen[calls[++count] = call]
	for (i = 2; i <= NF; i++) if ($i == "cpu-ns/op") ns[call, variant] = $(i - 1) + 0
	next
}
/^(--- )?FAIL|^panic/ { failed = 1 }
!/^(goos|goarch|pkg|cpu):|^(ok|PASS|\?)/ { print }

END {
	format = "%-62s %10s %10s %14s %10s\n"
	printf format, "processor time for each call", "10 members", "5,000", "HashiCorp: 10", "5,000"
	for (i = 1; i <= count; i++) {
		c = calls[i]
		printf format, c, cell(ns[c, "10"]), cell(ns[c, "5000"]), cell(ns[c, "10,hashicorp"]), cell(ns[c, "5000,hashicorp"])
	}
	exit failed || !count
}
