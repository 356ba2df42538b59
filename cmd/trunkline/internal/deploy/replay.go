package deploy

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const (
	replayLimit = 30 * time.Second
	// roomsSource exports the game's classes, as for 'npm run replay'.
	roomsSource   = "server/rooms.ts"
	replayProgram = "node_modules/@trunkline/rooms/server/replay/check-main.js"
	// The game's code shares the program's output, so marks begin the lines with its report and with its request for a liveRooms.
	reportMark, liveMark = "replay-report ", "replay-needs-live\n"
)

// replayJob is the first line of input of replayProgram.
type replayJob struct {
	Source        string    `json:"source"`
	Access        Access    `json:"access"`
	Variables     variables `json:"variables"`
	LiveVariables variables `json:"liveVariables"`
	TimeLimit     int64     `json:"timeLimit"` // in milliseconds
}

// liveRooms is the second: a copy of the live release's roomsBundle, or why there is none.
type liveRooms struct {
	Path    string `json:"path"`
	Problem string `json:"problem"`
}

// replayGame runs the live game's recent recordings on the project's code, with the variables that its release will have. It runs on this
// computer, so that it takes no CPU from live rooms. checkRelease decides whether a function stops the release.
func replayGame(ctx context.Context, cfg Config, f *fleet, changes variables) error {
	project := filepath.Dir(cfg.File)
	if cfg.SkipReplay {
		f.say("Skipping the replay")
		return nil
	}
	if f.reference == nil || f.reference.live == "" {
		f.say("Nothing to replay, because the game is not live yet")
		return nil
	}
	if name := missingFile(project, roomsSource, replayProgram); name != "" {
		f.say("Skipping the replay, because the project has no %s", name)
		return nil
	}

	// A backend without the kind would fail a call only after its retries, and the room would then show up as a problem.
	live := f.reference
	if found, err := live.run("has_recordings", live.live); err != nil {
		return live.wrap(err)
	} else if found == "" {
		f.say("Nothing to replay, because the live release cannot record")
		return nil
	}

	job := replayJob{
		Source: roomsSource, Access: accessOf(f.file, live.env), TimeLimit: (replayLimit - time.Second).Milliseconds(),
		Variables: backendVariables(live.env.with(changes)), LiveVariables: backendVariables(live.env),
	}
	f.say("Replaying recent recordings")
	report, err := job.run(ctx, project, changes, live)
	if ctx.Err() != nil {
		return errInterrupted
	} else if err != nil {
		report.Problem = err.Error()
	}
	return report.judge(f.say, cfg.File)
}

func backendVariables(env envFile) variables {
	all := variables{"NODE_ENV": "production"}
	for _, name := range env.names() {
		all[name] = env.get(name)
	}
	return all
}

func (j replayJob) run(ctx context.Context, project string, production variables, live *host) (report replayReport, err error) {
	ctx, cancel := context.WithTimeout(ctx, 4*replayLimit) // the program limits itself, including the comparison with the live release
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "node", "--import", "tsx", replayProgram)
	cmd.Dir, cmd.Env, cmd.Stderr, cmd.WaitDelay = project, testEnvironment(os.Environ(), production), &stderr, time.Second
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return report, err
	}
	context.AfterFunc(ctx, func() { _ = out.Close() }) // the game's child processes may keep it open

	input := json.NewEncoder(in)
	_ = input.Encode(j) // the program's exit reports a failure
	for lines := bufio.NewReader(out); err == nil; {
		var line string
		line, err = lines.ReadString('\n')
		if text, found := strings.CutPrefix(line, reportMark); found {
			cancel()
			_ = cmd.Wait()
			err = json.Unmarshal([]byte(text), &report)
			return report, err
		} else if line == liveMark {
			dir := filepath.Join(project, ".trunkline", fmt.Sprint("live-", os.Getpid())) // where it finds the packages that are not bundled
			defer os.RemoveAll(dir)
			path, err := fetchRooms(live, dir)
			rooms := liveRooms{Path: path}
			if err != nil {
				rooms.Problem = err.Error()
			}
			_ = input.Encode(rooms)
		}
	}

	err = cmd.Wait()
	for line := range strings.Lines(stderr.String()) {
		if strings.HasPrefix(line, "Error") {
			return report, errors.New(strings.TrimSpace(line))
		}
	}
	return report, errors.Join(errors.New("its process exited without a report"), err)
}

// missingFile returns the first of the files that a project lacks.
func missingFile(project string, names ...string) string {
	for _, name := range names {
		if _, err := os.Stat(filepath.Join(project, name)); err != nil {
			return name
		}
	}
	return ""
}
