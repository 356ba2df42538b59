package main

import (
	"encoding/xml"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
)

// rowWith returns a row that has the same values for every metric.
func rowWith(name string, values ...float64) *row {
	r := &row{Name: name}
	for _, v := range values {
		r.Samples = append(r.Samples, sample{PerSecond: v, CPUMicros: v, KiBPerConn: v})
	}
	return r
}

func TestVerdictComparesWithTheBestPeer(t *testing.T) {
	e := entry{clients: "native", ours: rowWith("ours", 2, 8, 3), peers: []*row{rowWith("high", 1, 10, 12), rowWith("low", 4, 4, 6)}}
	e.ours.against = rowWith("old", 4, 4, 6)
	var verdicts []verdict
	for want, k := range map[string]contest{
		"| low 4.00 | 0.50 (0.50-2.00) | ≤ 0.5 | yes | 1.00 (1.00-1.00) |":  {metric: cpuMetric, target: 0.5},
		"| low 4.00 | 0.50 (0.50-2.00) | - | - | 1.00 (1.00-1.00) |":        {metric: cpuMetric, target: noTarget},
		"| high 10.0 | 0.80 (0.25-2.00) | ≥ 1.1 | no | 0.50 (0.40-4.00) |":  {metric: rateMetric, target: 1.1},
		"| low 4.00 | 0.50 (0.50-2.00) | ≤ 2 KiB | no | 1.00 (1.00-1.00) |": {metric: memoryMetric, target: 2, absolute: true},
	} {
		k.work = "1 < 2"
		verdicts = append(verdicts, k.judge(e))
		var out strings.Builder
		writeVerdicts(&out, verdicts[len(verdicts)-1:], true)
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("report lacks %q:\n%s", want, &out)
		}
	}
	var svg struct {
		Texts []string `xml:"text"`
	}
	if err := xml.Unmarshal(drawChart(verdicts), &svg); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"1 < 2", "against high", "0.80", "Messages per second, higher is better"} {
		if !slices.Contains(svg.Texts, want) {
			t.Errorf("chart lacks %q: %q", want, svg.Texts)
		}
	}
}

func TestNATSClientReadsSplitMessagesAndAnswersPings(t *testing.T) {
	near, far := net.Pipe()
	defer near.Close()
	go func() {
		for _, b := range []byte("INFO {}\r\nMSG r 1 4\r\na\r\nb\r\nPING\r\nMSG r 1 1\r\nc\r\n-ERR 'Slow Consumer'\r\n") {
			far.Write([]byte{b})
		}
	}()
	reply := make(chan []byte)
	go func() {
		b, _ := io.ReadAll(far)
		reply <- b
	}()
	c := newConn(near, false)
	c.nats = true
	var messages []string
	var err error
	for err == nil {
		err = c.receive(func(message []byte) error {
			messages = append(messages, string(message))
			return nil
		})
	}
	near.Close()
	if pong := string(<-reply); !slices.Equal(messages, []string{"a\r\nb", "c"}) || pong != "PONG\r\n" || !strings.Contains(err.Error(), "Slow Consumer") {
		t.Errorf("got messages %q, the reply %q and the error %v", messages, pong, err)
	}
}
