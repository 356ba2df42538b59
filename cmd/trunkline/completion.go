package main

import (
	"slices"
	"strings"
	"text/template"

	"github.com/alecthomas/kong"
)

type completionCommand struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"Shell to generate the completion script for."`
}

func (c *completionCommand) Run(w *cli, k *kong.Kong) error {
	scripts := template.Must(template.New("").Funcs(template.FuncMap{"join": strings.Join}).Parse(completionScripts))
	return scripts.ExecuteTemplate(w.stdout, c.Shell, completions(k.Model.Node))
}

// completion is one command's entry in the shell's completion script: the subcommands, argument values and flags that can follow it.
type completion struct {
	Path  string   // command path, such as "apps secret"
	Words []string // subcommands and argument values
	Flags []*kong.Flag
}

// completions returns the shell completion entry of the command n, followed by those of all its subcommands that are not hidden.
func completions(n *kong.Node) []completion {
	out := []completion{{Path: n.Path(), Flags: slices.Concat(n.AllFlags(true)...)}}
	for _, arg := range n.Positional {
		if arg.Enum != "" {
			out[0].Words = append(out[0].Words, arg.EnumSlice()...)
		}
	}
	for _, child := range n.Children {
		if !child.Hidden {
			out[0].Words = append(out[0].Words, child.Name)
			out = append(out, completions(child)...)
		}
	}
	return out
}

const completionScripts = `
{{define "bash"}}# Usage: source <(trunkline completion bash)
{{template "function" .}}{{end}}

{{define "zsh"}}# Usage, after compinit: source <(trunkline completion zsh)
autoload -U +X bashcompinit && bashcompinit
{{template "function" .}}{{end}}

{{define "function"}}_trunkline() {
  local path="" word i cur="${COMP_WORDS[COMP_CWORD]}" prev="${COMP_WORDS[COMP_CWORD - 1]}"
  [[ "$prev" == "=" ]] && prev="${COMP_WORDS[COMP_CWORD - 2]}"
  [[ "$cur" == "=" ]] && cur=""
  for ((i = 1; i < COMP_CWORD; i++)); do
    word="${COMP_WORDS[i]}"
    [[ "$word" == -* ]] && continue
    case "${path:+$path }$word" in
      {{range $i, $c := slice . 1}}{{if $i}}|{{end}}"{{.Path}}"{{end}}) path="${path:+$path }$word" ;;
    esac
  done
  local words=""
  case "$path:$prev" in
{{- range $c := .}}{{range .Flags}}{{if not .IsBool}}
    "{{$c.Path}}:--{{.Name}}") words="{{join .EnumSlice " "}}" ;;
{{- end}}{{end}}
    "{{.Path}}:"*) words="{{join .Words " "}}{{range .Flags}} --{{.Name}}{{end}}" ;;
{{- end}}
  esac
  COMPREPLY=($(compgen -W "$words" -- "$cur"))
}
complete -o default -F _trunkline trunkline
{{end}}

{{define "fish"}}# Usage: trunkline completion fish | source
function __trunkline_at
  set -l path
  for word in (commandline -opc)[2..]
    string match -q -- '-*' $word; or set -a path $word
  end
  test "$path" = "$argv[1]"
end
complete -c trunkline -f
{{- range $c := .}}{{range .Words}}
complete -c trunkline -n '__trunkline_at "{{$c.Path}}"' -a {{.}}
{{- end}}{{range .Flags}}
complete -c trunkline -n '__trunkline_at "{{$c.Path}}"' -l {{.Name}}
{{- if .Enum}} -x -a '{{join .EnumSlice " "}}'{{else if not .IsBool}} -r -F{{end}}
{{- end}}{{end}}
{{end}}`
