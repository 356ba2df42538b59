package cluster

import (
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/distance"
)

// These are the unit and the sizes of the report in which a node tells its peers the round trips between regions. It has this format, to
// which later releases may append more.
//
//	u8 count | regions, each as u8 length and name | u8 count | round trips, each as two u8 positions of regions and u16 distanceUnits
const (
	distanceUnit     = 100 * time.Microsecond
	pairDistanceSize = 4
	// maxDistanceReport is a report's size limit in bytes. It leaves room in a packet for the rest of an ack, and keeps both counts below 256.
	maxDistanceReport = 700
)

// pairDistance is the round trip between two regions.
type pairDistance struct {
	pair      distance.Pair
	roundTrip time.Duration
}

// encodeDistances encodes as many round trips from the start of list as fit in maxDistanceReport.
func encodeDistances(list []pairDistance) []byte {
	var regions []string
	var names, trips, report []byte
	for _, d := range list {
		if len(names)+len(trips)+2+len(d.pair[0])+len(d.pair[1])+pairDistanceSize > maxDistanceReport {
			break
		}

		for _, region := range d.pair {
			if !slices.Contains(regions, region) {
				regions = append(regions, region)
				names = append(append(names, byte(len(region))), region...)
			}
			trips = append(trips, byte(slices.Index(regions, region)))
		}
		trips = binary.BigEndian.AppendUint16(trips, uint16(min(d.roundTrip/distanceUnit, math.MaxUint16)))
	}

	report = append(append(report, byte(len(regions))), names...)
	return append(append(report, byte(len(trips)/pairDistanceSize)), trips...)
}

// parseDistances decodes the round trips in a peer's report. It returns nil if the report is empty or invalid.
func parseDistances(report []byte) (list []pairDistance) {
	if len(report) == 0 {
		return nil
	}

	regions := make([]string, report[0])
	rest := report[1:]
	for i := range regions {
		if len(rest) == 0 || len(rest) <= int(rest[0]) {
			return nil
		}
		end := 1 + int(rest[0])
		regions[i], rest = string(rest[1:end]), rest[end:]
	}

	if len(rest) == 0 || len(rest) <= int(rest[0])*pairDistanceSize {
		return nil
	}
	for trip := range slices.Chunk(rest[1:1+int(rest[0])*pairDistanceSize], pairDistanceSize) {
		a, b := int(trip[0]), int(trip[1])
		if max(a, b) >= len(regions) || regions[a] == regions[b] {
			return nil
		}
		roundTrip := time.Duration(binary.BigEndian.Uint16(trip[2:])) * distanceUnit
		list = append(list, pairDistance{distance.PairOf(regions[a], regions[b]), roundTrip})
	}
	return list
}
