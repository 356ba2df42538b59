package static

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync"

	"github.com/trunkline-edge/trunkline/internal/system/usertext"
)

const (
	// rulesName is the file in which a site sets its headers, in the format of Netlify and Cloudflare Pages.
	rulesName = "_headers"
	// misnamedRules is "_headers.txt", the name under which Notepad and TextEdit save the _headers file.
	misnamedRules = rulesName + ".txt"
	maxRulesSize  = 1 << 20
)

var (
	errMisnamed  = errors.New("there is only " + misnamedRules + "; rename it to " + rulesName + ", without the extension that Windows may hide")
	errTooLarge  = fmt.Errorf("the file is larger than %d bytes; cover many paths with one rule, such as /assets/*", maxRulesSize)
	errNoReading = errors.New("the node cannot read the file; let its user read it, and keep a link relative and inside the folder")
)

// CheckHeaders returns an error for each line of a site's _headers that a Site in dir would ignore, up to maxProblems. It returns a single
// error if the folder or the whole file is unusable, and none if there is no such file.
func CheckHeaders(dir string) []error {
	opened, err := openFolder(dir)
	if err != nil {
		return []error{err}
	}
	defer opened.close()

	source, err := readRules(opened, stamp{})
	if err != nil {
		return []error{err}
	}
	_, problems := source.parse(dir)
	return problems
}

// rulesFile caches the parsed _headers file of the build that was last served. A bad line is skipped, and never stops the site: the rules
// depend only on the build, so all nodes agree, also after a restart. It is safe for concurrent use.
type rulesFile struct {
	log *slog.Logger

	mu     sync.Mutex
	source rulesSource // guarded by mu
	rules  rules       // parsed from source; guarded by mu
}

// of returns the parsed rules of the _headers file in dir. It parses the file and logs its problems only when the content has changed, and
// otherwise returns the cached rules. It returns an error only if reading fails in a way that may be temporary.
func (f *rulesFile) of(dir folder) (rules, error) {
	f.mu.Lock()
	known, knownRules := f.source.settled, f.rules
	f.mu.Unlock()

	source, err := readRules(dir, known)
	if err != nil {
		return nil, err
	}
	if known != (stamp{}) && source.settled == known {
		return knownRules, nil
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	if !bytes.Equal(source.content, f.source.content) || !errors.Is(source.unusable, f.source.unusable) {
		var problems []error
		f.rules, problems = source.parse(dir.root.Name())
		for _, problem := range problems {
			f.log.Error("ignoring an error in the _headers of --static", "err", problem)
		}
	}
	f.source = source
	return f.rules, nil
}

// rulesSource is the unparsed content of a build's _headers file with its stamp, or the reason why that file is unusable. The zero value
// means that there is no such file.
type rulesSource struct {
	content  []byte
	unusable error // why there is no content, or nil
	settled  stamp // zero unless the file's stamp had settled
}

// readRules reads a build's _headers file, but omits the content if the file still has the known stamp. A missing file gives the zero
// source, and a misnamed, forbidden or oversized one gives a source that is marked unusable. Other failures are returned as errors, which
// may be temporary.
func readRules(dir folder, known stamp) (source rulesSource, err error) {
	f, err := dir.openAny(rulesName)
	switch {
	case errors.Is(err, fs.ErrNotExist) && dir.has(misnamedRules):
		return rulesSource{unusable: errMisnamed}, nil
	case errors.Is(err, fs.ErrNotExist):
		return rulesSource{}, nil
	case errors.Is(err, errForbidden):
		return rulesSource{unusable: errNoReading}, nil
	case err != nil:
		return rulesSource{}, err
	}
	defer f.Close()

	// A file that has just changed can change again and keep its stamp, so only a settled stamp is trusted or remembered.
	current, err := stampOf(f)
	switch {
	case err != nil:
		return rulesSource{}, err
	case current.size > maxRulesSize:
		return rulesSource{unusable: errTooLarge}, nil
	case current.isSettled() && current == known:
		return rulesSource{settled: known}, nil
	case current.isSettled():
		source.settled = current
	}

	source.content, err = io.ReadAll(f.content())
	return source, err
}

// parse parses the _headers file, and returns its valid rules and an error for each problem, such as a bad line or an unusable file. Each
// error begins with the path of the _headers file in dir.
func (s rulesSource) parse(dir string) (valid rules, problems []error) {
	text, err := usertext.Clean(s.content)
	switch {
	case s.unusable != nil:
		problems = []error{s.unusable}
	case err != nil:
		problems = []error{err}
	default:
		valid, problems = parseRules(text)
	}

	for i, problem := range problems {
		problems[i] = fmt.Errorf("%s: %w", filepath.Join(dir, rulesName), problem)
	}
	return valid, problems
}
