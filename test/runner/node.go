package main

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	nodeSum      = regexp.MustCompile(`^(?:#|ℹ) (pass|fail|cancelled|skipped) (\d+)$`)
	nodeFailure  = regexp.MustCompile(`^( *)not ok \d+ - (.*)`)
	nodeLocation = regexp.MustCompile(`^ *location: '(?:file://)?(.*\.test\.m?js):\d+:\d+'$`)
	nodeNoise    = regexp.MustCompile(`^ *(---$|duration_ms: |type: |failureType: )`)
)

// parseNode reads the output of node --test in the format TAP. Of Node's other format it reads only the sums, because that one ends
// with the failures by itself.
func parseNode(lines []string, c command) (r result) {
	var message []string // of the current top-level test, with its subtests and what its file has printed
	for i, line := range lines {
		if sum := nodeSum.FindStringSubmatch(line); sum != nil {
			n, _ := strconv.Atoi(sum[2])
			*map[string]*int{"pass": &r.Passed, "fail": &r.Failed, "cancelled": &r.Failed, "skipped": &r.Skipped}[sum[1]] += n
			continue
		}
		found := nodeFailure.FindStringSubmatch(line)
		switch {
		case strings.HasPrefix(line, "ok "):
			message = nil
		case strings.HasPrefix(line, "# ") && !strings.HasPrefix(line, "# Subtest: "):
			message = append(message, line)
		case found == nil || strings.Contains(line, " # TODO"):
		case found[1] != "":
			message = append(message, line)
			message = append(message, nodeDetails(lines[i+1:], found[1])...)
		default:
			details := nodeDetails(lines[i+1:], "")
			name := strings.NewReplacer(`\#`, "#", `\\`, `\`).Replace(found[2])
			r.Failures = append(r.Failures, failure{
				Name: name, Message: clip(append(message, details...), 60, 40), Command: reproduceNode(name, details, c).with().String(),
			})
			message = nil
		}
	}
	return r
}

// nodeDetails returns the block that follows a result.
func nodeDetails(lines []string, indent string) []string {
	end := slices.Index(lines, indent+"  ...")
	return slices.DeleteFunc(slices.Clone(lines[:max(end, 0)]), nodeNoise.MatchString)
}

func reproduceNode(name string, details []string, c command) command {
	i := slices.IndexFunc(details, nodeLocation.MatchString)
	if i < 0 {
		return c
	}
	file := nodeLocation.FindStringSubmatch(details[i])[1]
	if strings.HasSuffix(file, name) { // the file has failed as a whole
		return c.running("node", "--test", file)
	}
	return c.running("node", "--test", "--test-name-pattern", "^"+regexp.QuoteMeta(name)+"$", file)
}
