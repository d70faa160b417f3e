//go:build real

package httpapi

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/heapprofiler"
	"github.com/chromedp/chromedp"

	"serf/eventbus"
)

// recordClicks stores, for each click, the milliseconds from the input until its effect is painted.
const recordClicks = `window.clicks = [];
addEventListener('click', (event) => {
	const button = event.target.closest('button');
	const observer = new MutationObserver(() => {
		observer.disconnect();
		requestAnimationFrame(() => setTimeout(() => clicks.push(performance.now() - event.timeStamp)));
	});
	observer.observe(button, {attributes: true, attributeFilter: ['aria-pressed']});
}, true); 0`

// center returns the position of an element's centre.
const center = `(() => {
	const b = document.querySelector(%q).getBoundingClientRect();
	return [b.x + b.width / 2, b.y + b.height / 2];
})()`

// BenchmarkClicksDuringChurn measures how long the page takes to show the effect of a click, while
// 500 of 5,000 members change each second.
func BenchmarkClicksDuringChurn(b *testing.B) {
	f := newFake(cluster(5000)...)
	url := serve(b, f)
	ctx := newTab(b)
	if err := chromedp.Do(ctx, chromedp.EmulateViewport(1440, 900), chromedp.Navigate(url)); err != nil {
		b.Fatal(err)
	}
	waitForHeading(ctx, b, "100 of 5,000 members have failed")
	if err := chromedp.Do(ctx, chromedp.Click(chromedp.CSS("#show-members"))); err != nil {
		b.Fatal(err)
	}
	waitFor(ctx, b, "the members", "document.querySelectorAll('tbody tr').length === 100")
	if _, err := chromedp.Run(ctx, chromedp.Evaluate[int](recordClicks)); err != nil {
		b.Fatal(err)
	}
	go func() {
		members := slices.Clone(f.View().Members)
		for tick := time.NewTicker(20 * time.Millisecond); b.Context().Err() == nil; <-tick.C {
			for range 10 {
				i := rand.N(len(members))
				m := *members[i]
				m.Status = eventbus.StatusFailed
				if members[i].Status == m.Status {
					m.Status = eventbus.StatusAlive
				}
				members[i] = &m
			}
			f.set(members...)
		}
	}()
	n := 0
	for b.Loop() {
		for _, target := range []string{"[data-status=alive]", "[data-status=failed]", "[data-group=web]"} {
			at, err := chromedp.Run(ctx, chromedp.Evaluate[[2]float64](fmt.Sprintf(center, target)))
			if err != nil {
				b.Fatal(err)
			}
			if err := chromedp.Do(ctx, chromedp.MouseClickXY(at[0], at[1])); err != nil {
				b.Fatal(err)
			}
			n++
			waitFor(ctx, b, "the effect of a click", fmt.Sprintf("clicks.length >= %d", n))
		}
	}
	times, err := chromedp.Run(ctx, chromedp.Evaluate[[]float64]("clicks"))
	if err != nil {
		b.Fatal(err)
	}
	if _, err := chromedp.Call(ctx, heapprofiler.CollectGarbage, cdp.Empty{}); err != nil {
		b.Fatal(err)
	}
	heap, err := chromedp.Run(ctx, chromedp.Evaluate[float64]("performance.memory.usedJSHeapSize"))
	if err != nil {
		b.Fatal(err)
	}
	slices.Sort(times)
	b.ReportMetric(heap/1e6, "heap-MB")
	b.ReportMetric(times[len(times)/2], "p50-ms")
	b.ReportMetric(times[len(times)*95/100], "p95-ms")
	b.ReportMetric(times[len(times)-1], "max-ms")
}

// BenchmarkPageOfLargeCluster measures the time until the page shows its verdict about 5,000
// members, on a processor that is slowed down by a factor of four.
func BenchmarkPageOfLargeCluster(b *testing.B) {
	url := serve(b, newFake(cluster(5000)...))
	ctx := newTab(b)
	if _, err := chromedp.Call(ctx, emulation.SetCPUThrottlingRate, emulation.SetCPUThrottlingRateParams{Rate: 4}); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		if err := chromedp.Do(ctx, chromedp.Navigate(url)); err != nil {
			b.Fatal(err)
		}
		waitForHeading(ctx, b, "100 of 5,000 members have failed")
	}
}
