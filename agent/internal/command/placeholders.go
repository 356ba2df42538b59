package command

import (
	"fmt"
	"regexp"
	"strings"
)

// These are the placeholders in a command's arguments, which the agent replaces with the process's port and the room's ID.
const (
	Port   = "{port}"
	RoomID = "{room-id}"
)

const knownNames = ` ?(?:port|room(?:[-_. ]?(?:id|name))?) ?`

var (
	// nearMiss matches text that looks like a placeholder: a name for the port or the room in braces or angle brackets, in any spelling,
	// and any other name in braces that is a whole value. JSON does not match.
	nearMiss = regexp.MustCompile(`(?i)\{\{` + knownNames + `\}\}|\$?\{` + knownNames + `\}|<` + knownNames + `>|(?:^|=)\{[a-z][\w-]*\}$`)
	// variable matches a reference to PORT or a TRUNKLINE_ variable, in the syntax of a shell, Windows or Kubernetes.
	variable = regexp.MustCompile(`\$[{(]?(?:PORT|TRUNKLINE_[A-Z_]+)\b[})]?|%(?:PORT|TRUNKLINE_[A-Z_]+)%`)
	// scriptFlag matches the option after which a shell expects its script, such as -c, /c or --command.
	scriptFlag = regexp.MustCompile(`(?i)^(?:-[a-z]{0,3}c[eux]*|/c|--?command)$`)
)

// checkPlaceholders returns warnings about misspelled placeholders and unexpanded variables. They are not errors, because the program may
// give such text a meaning of its own. A warning never quotes a whole argument, which might contain a password.
func checkPlaceholders(args []string) (warnings []string) {
	for i := 1; i < len(args); i++ {
		isScript := scriptFlag.MatchString(args[i-1])
		if name := variable.FindString(args[i]); name != "" && !isScript {
			warnings = append(warnings, fmt.Sprintf("no shell reads the command, so the program receives %q as it is; "+
				"write %s or %s, or let the program read the variable", name, Port, RoomID))
		}

		for _, miss := range nearMiss.FindAllString(variable.ReplaceAllString(args[i], "0"), -1) {
			miss = strings.TrimPrefix(miss, "=")
			isShellVariable := isScript && strings.HasPrefix(miss, "$") && miss != "$"+Port && miss != "$"+RoomID
			if miss != Port && miss != RoomID && !isShellVariable {
				warnings = append(warnings, fmt.Sprintf("%.64q is no placeholder; write exactly %s or %s", miss, Port, RoomID))
			}
		}
	}
	return warnings
}
