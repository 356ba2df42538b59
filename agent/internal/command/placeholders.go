package command

import (
	"fmt"
	"regexp"
	"strings"
)

// The placeholders that the agent replaces in the arguments.
const (
	Port   = "{port}"
	RoomID = "{room-id}"
)

const knownNames = ` ?(?:port|room(?:[-_. ]?(?:id|name))?) ?`

var (
	// nearMiss matches the placeholders in any spelling, and any other name in braces that is a whole value. JSON does not match.
	nearMiss = regexp.MustCompile(`(?i)\{\{` + knownNames + `\}\}|\$?\{` + knownNames + `\}|<` + knownNames + `>|(?:^|=)\{[a-z][\w-]*\}$`)
	// variable matches the process's variables as a shell, Windows or Kubernetes would replace them.
	variable = regexp.MustCompile(`\$[{(]?(?:PORT|TRUNKLINE_[A-Z_]+)\b[})]?|%(?:PORT|TRUNKLINE_[A-Z_]+)%`)
	// scriptFlag matches the option after which a shell expects its script.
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
