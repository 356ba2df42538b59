package main

import (
	"bytes"
	"fmt"
	"html"
	"math"
	"slices"
)

// The layout of the chart, in pixels.
const (
	chartWidth   = 860
	chartMargin  = 20
	chartClients = 290 // where the labels of the bars end
	chartLeft    = 300 // the ratio 0
	chartRight   = 780 // the end of the scale
	chartBar     = 20  // from one bar to the next
)

// chartStyle is the chart's CSS: its fonts, and its colors in a light and a dark scheme. It gives the chart a background of its own,
// because a page's theme can differ from the color scheme of the browser.
const chartStyle = `<style>
text { font: 13px system-ui, "Segoe UI", Helvetica, Arial, sans-serif; fill: #1f2328 }
.page { fill: #fff; stroke: #d0d7de } .grid { stroke: #e2e6ea } .mark { stroke: #1f2328 } .note { fill: #59636e; font-size: 12px }
.heading { font-weight: 600; font-size: 14px } .ahead { fill: #54aeff } .behind { fill: #f0a04b } .target { fill: #1f2328 }
@media (prefers-color-scheme: dark) {
  text, .target { fill: #e6edf3 } .page { fill: #0d1117; stroke: #3d444d } .grid { stroke: #262c36 } .mark { stroke: #e6edf3 }
  .note { fill: #9198a1 } .ahead { fill: #1f6feb } .behind { fill: #b3600f }
}
</style>`

// chart collects the elements of an SVG image, from top to bottom.
type chart struct {
	body  bytes.Buffer
	y     int
	limit float64 // the ratio at chartRight
}

// drawChart returns an SVG bar chart, grouped by metric. Each bar is Trunkline's figure in a contest, divided by the best other server's.
// It omits the contests without a figure of another server.
func drawChart(verdicts []verdict) []byte {
	verdicts = slices.DeleteFunc(slices.Clone(verdicts), func(v verdict) bool { return v.PeerValue.Median <= 0 })
	c := &chart{y: 28, limit: 2}
	for _, v := range verdicts {
		c.limit = max(c.limit, math.Ceil(v.Ratio.Median), math.Ceil(v.targetRatio()))
	}

	c.text(chartMargin, c.y, `class="heading"`, "Trunkline divided by its best peer")
	c.legend()
	for _, m := range []*metric{cpuMetric, rateMetric, memoryMetric} {
		if group := slices.DeleteFunc(slices.Clone(verdicts), func(v verdict) bool { return v.contest.metric != m }); len(group) > 0 {
			c.panel(m, group)
		}
	}

	height := c.y + chartMargin
	return fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" role="img">
<title>Trunkline divided by its best peer</title>
%[3]s
<rect class="page" x="0.5" y="0.5" width="%[4]d" height="%[5]d" rx="6"/>
%[6]s</svg>
`, chartWidth, height, chartStyle, chartWidth-1, height-1, &c.body)
}

func (v verdict) targetRatio() float64 {
	if v.Absolute {
		return v.Target / v.PeerValue.Median
	}
	return v.Target
}

func (c *chart) legend() {
	c.rect("ahead", 400, c.y-4, 14)
	c.text(419, c.y, `class="note"`, "ahead")
	c.rect("behind", 480, c.y-4, 14)
	c.text(499, c.y, `class="note"`, "behind")
	c.line(`class="mark"`, 565, c.y-4, 589, c.y-4)
	c.text(595, c.y, `class="note"`, "range of the rounds")
	c.target(745, c.y-4)
	c.text(756, c.y, `class="note"`, "target")
}

func (c *chart) panel(m *metric, verdicts []verdict) {
	c.y += 38
	direction := ", lower is better"
	if m.higherIsBetter {
		direction = ", higher is better"
	}
	c.text(chartMargin, c.y, `class="heading"`, m.heading+direction)

	top := c.y + 8
	bars := &chart{y: top, limit: c.limit}
	for rest := verdicts; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].Row == rest[0].Row {
			n++
		}
		bars.contest(rest[:n])
		rest = rest[n:]
	}

	for step, ratio := math.Ceil(c.limit/8), 1.0; ratio <= c.limit; ratio += step {
		style := `class="grid"`
		if ratio == 1 {
			style = `class="mark" stroke-dasharray="3 3" opacity="0.6"`
		}
		c.line(style, c.x(ratio), top, c.x(ratio), bars.y)
		c.text(c.x(ratio), top-6, `class="note" text-anchor="middle"`, fmt.Sprintf("%v×", ratio))
	}

	c.body.Write(bars.body.Bytes())
	c.y = bars.y
}

// contest draws one contest's row of the chart: its workload, the other server's name, and for each kind of client a bar with the median
// ratio, its range and any target. The bar's color shows whether Trunkline is ahead. contest then moves c.y below the row.
func (c *chart) contest(verdicts []verdict) {
	c.line(`class="grid"`, chartMargin, c.y, chartWidth-chartMargin, c.y)
	height := 2*chartBar + 4
	c.text(chartMargin, c.y+19, "", verdicts[0].contest.work)
	c.text(chartMargin, c.y+35, `class="note"`, "against "+verdicts[0].Peer)

	for i, v := range verdicts {
		y := c.y + (height+(2*i+1-len(verdicts))*chartBar)/2
		class := "behind"
		if v.contest.metric.compare(v.Ratio.Median, 1) <= 0 {
			class = "ahead"
		}

		c.text(chartClients, y+4, `class="note" text-anchor="end"`, v.Clients)
		c.rect(class, chartLeft, y, c.x(v.Ratio.Median)-chartLeft)
		c.line(`class="mark"`, c.x(v.Ratio.Min), y, c.x(v.Ratio.Max), y)
		if v.Target != noTarget {
			c.target(c.x(v.targetRatio()), y)
		}
		c.text(chartWidth-chartMargin, y+4, `text-anchor="end"`, formatNumber(v.Ratio.Median))
	}
	c.y += height
}

func (c *chart) x(ratio float64) int {
	return chartLeft + int(math.Round(min(max(ratio/c.limit, 0), 1)*(chartRight-chartLeft)))
}

func (c *chart) text(x, y int, attributes, text string) {
	fmt.Fprintf(&c.body, "<text x=\"%d\" y=\"%d\" %s>%s</text>\n", x, y, attributes, html.EscapeString(text))
}

func (c *chart) line(attributes string, x1, y1, x2, y2 int) {
	fmt.Fprintf(&c.body, "<line %s x1=\"%d\" y1=\"%d\" x2=\"%d\" y2=\"%d\"/>\n", attributes, x1, y1, x2, y2)
}

// rect draws a horizontal bar, 14 pixels high, that starts at x and is centered on y.
func (c *chart) rect(class string, x, y, width int) {
	fmt.Fprintf(&c.body, "<rect class=%q x=\"%d\" y=\"%d\" width=\"%d\" height=\"14\"/>\n", class, x, y-7, width)
}

func (c *chart) target(x, y int) {
	fmt.Fprintf(&c.body, "<path class=\"target\" d=\"M%d %dl4 5-4 5-4-5z\"/>\n", x, y-5)
}
