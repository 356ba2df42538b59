package main

import "time"

// worldCommand is the benchmark `world`. It measures joins, ticks, downloads and faults of a cluster in the three simulated regions of
// package world, beside direct connections. It needs Linux.
type worldCommand struct {
	Binary        string        `type:"existingfile" placeholder:"FILE" help:"Trunkline binary to measure. Default: 'trunkline' in the same directory as this program."`
	Script        string        `type:"path" default:"test/world/testdata/backend.mjs" placeholder:"FILE" help:"JavaScript backend. Default: ${default}."`
	SDK           []string      `default:"go,js" enum:"go,js" help:"Backend SDKs to measure: ${enum}."`
	Only          []string      `default:"${worldRows}" enum:"${worldRows}" help:"Rows to measure: ${enum}."`
	Rounds        positiveInt   `default:"1" help:"Number of rounds."`
	Tries         positiveInt   `default:"3" help:"Number of joins, downloads, acknowledgements, moves or matches, whose median is one figure."`
	Duration      time.Duration `default:"12s" help:"Duration of each measurement of ticks or busy rooms."`
	ManyRooms     positiveInt   `default:"200" help:"Number of rooms in the row many-rooms."`
	Megabytes     positiveInt   `default:"10" help:"Size of the download."`
	Settle        time.Duration `default:"1m" help:"Time between the rolling restart and the pings of the row restart."`
	Watch         time.Duration `default:"30s" help:"Time for which a row watches the players after a fault."`
	BusyRooms     positiveInt   `default:"100" help:"Number of rooms in the row busy-store."`
	StormNodes    positiveInt   `default:"8" help:"Number of far nodes in the row storm."`
	StormRooms    positiveInt   `default:"64" help:"Number of rooms in the row storm, each with one player at each far node."`
	StormInterval time.Duration `default:"2s" help:"Time between the messages of a player in the row storm."`
	JSON          bool          `help:"Whether to print JSON instead of text."`
}

const worldRows = "first-player,far-room,new-room,download,last-mile,ticks,many-rooms,far-store,busy-store," +
	"typed-match,restart,pauses,lost-region,cut-line,flapping,storm"

type worldBackendCommand struct{}
