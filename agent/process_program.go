package agent

import (
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"github.com/trunkline-edge/trunkline/agent/internal/supervisor"
	"github.com/trunkline-edge/trunkline/sdk"
)

// This file builds the arguments and the environment of a room's process.

// minEmbeddedSecret is the length from which a secret within a longer text is no coincidence.
const minEmbeddedSecret = 8

// serviceVariables names the environment variables that lead to the credentials and sockets that systemd has given to the agent.
var serviceVariables = []string{"CREDENTIALS_DIRECTORY", "NOTIFY_SOCKET", "LISTEN_FDS", "LISTEN_FDNAMES", "LISTEN_PID"}

func revealsSecret(text, secret string) bool {
	if secret == "" {
		return false
	}
	isEmbedded := len(secret) >= minEmbeddedSecret && strings.Contains(text, secret)
	return isEmbedded || strings.TrimSpace(text) == secret
}

// inheritedEnvironment returns the variables of environ that a room's process may inherit. It leaves out PORT, all TRUNKLINE_ variables,
// systemd's credentials and sockets, proxies with a login, and any value that reveals the app's secret.
func inheritedEnvironment(environ []string, secret string) []string {
	return slices.DeleteFunc(slices.Clone(environ), func(pair string) bool {
		name, value, _ := strings.Cut(pair, "=")
		name = strings.ToUpper(name)
		isSetting := name == "PORT" || strings.HasPrefix(name, "TRUNKLINE_") || slices.Contains(serviceVariables, name)
		hasProxyLogin := strings.HasSuffix(name, "_PROXY") && strings.Contains(value, "@")
		return isSetting || hasProxyLogin || revealsSecret(value, secret)
	})
}

// programTemplate holds the command, the environment and the kind of standard input with which every room's process starts.
type programTemplate struct {
	command   []string
	env       []string
	stdinOpen bool
}

// fill returns the program for one start of a room's process. It looks up the executable, replaces the command's placeholders, and adds
// the port, the room's name, ID and epoch, and the paths of its files to the environment.
func (t programTemplate) fill(room *sdk.Room, port string, files processFiles) (p supervisor.Program, err error) {
	p.Path, err = exec.LookPath(t.command[0])
	if err != nil {
		return p, err
	}

	// The arguments get the ID in hexadecimal, because its usual form is text of the client's choice, such as "lobby".
	placeholders := strings.NewReplacer(portPlaceholder, port, roomIDPlaceholder, fmt.Sprintf("%016x", uint64(room.ID())))
	for _, arg := range t.command {
		p.Args = append(p.Args, placeholders.Replace(arg))
	}

	p.TempDir = files.dir
	p.StdinOpen = t.stdinOpen
	p.Env = slices.Concat(t.env, []string{
		"PORT=" + port,
		"TRUNKLINE_ROOM=" + strings.ReplaceAll(room.Name(), "\x00", "\uFFFD"),
		"TRUNKLINE_ROOM_ID=" + room.ID().String(),
		"TRUNKLINE_EPOCH=" + strconv.FormatUint(uint64(room.Epoch()), 10),
		"TRUNKLINE_ROOM_DATA=" + files.data,
		"TRUNKLINE_BUSY_FILE=" + files.busy.path,
	})
	return p, nil
}
