package gate

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

var update = flag.Bool("update", false, "rewrite the lists of rules in "+rulesPage)

const rulesPage = "test/guarantees.md"

// The page's headings, paragraphs and tables are written by hand. Its lists of rules come from the tests' comments, whose form
// docs/internals/testing.md#from-promises-to-tests describes.
func TestGuaranteesPageMatchesTheComments(t *testing.T) {
	book := ruleBook{}
	walkFiles(t, func(name string) {
		for _, function := range parseTestFuncs(t, name) {
			if err := book.addComment(function.Name.Name, function.Doc.Text()); err != nil {
				t.Errorf("%s: %s: %v", name, function.Name.Name, err)
			}
		}
	})
	page := readFile(t, rulesPage)
	want, err := book.fill(page)
	testenv.Check(t, err)
	if *update && !t.Failed() {
		testenv.Check(t, os.WriteFile(filepath.Join(root, rulesPage), []byte(want), 0o644))
	} else if page != want {
		t.Errorf("%s differs from the tests' comments; run go test ./test/gate -run GuaranteesPage -update, and review the change", rulesPage)
	}
}

// ruleID is written as 12.3 or dns.1.
type ruleID struct {
	section string // a promise's number, or a word
	number  int    // orders the rules of a section
}

func (id ruleID) String() string { return fmt.Sprint(id.section, ".", id.number) }

type rule struct {
	text     string   // empty until the comment that states the rule has been read
	statedAt string   // the test with that comment
	provedBy []string // the tests that refer to the rule
}

// ruleBook collects the rules of all tests.
type ruleBook map[ruleID]*rule

var (
	ruleIDPattern = regexp.MustCompile(`\b([a-z]+|\d+)\.(\d+)\b`)
	// A statement reaches to the end of its paragraph, and a reference has one line.
	ruleStatement = regexp.MustCompile(`(?m)^Rule (\S+): (.+(?:\n.+)*)`)
	ruleReference = regexp.MustCompile(`(?m)^Proves rules? (.+)`)
	// ruleList matches the marker of a section, and the list below it.
	ruleList      = regexp.MustCompile(`(?m)^<!-- rules (\S+) -->\n(?:.+\n)*`)
	firstSentence = regexp.MustCompile(`^.+?[.:](?: |$)`)
)

// lookUp returns the rules whose IDs are in text, and adds those that are new.
func (b ruleBook) lookUp(text string) (rules []*rule) {
	for _, found := range ruleIDPattern.FindAllStringSubmatch(text, -1) {
		number, _ := strconv.Atoi(found[2])
		id := ruleID{found[1], number}
		if b[id] == nil {
			b[id] = new(rule)
		}
		rules = append(rules, b[id])
	}
	return rules
}

// addComment records the rules that the comment of a function states or refers to.
func (b ruleBook) addComment(function, comment string) error {
	for _, found := range ruleStatement.FindAllStringSubmatch(comment, -1) {
		rules := b.lookUp(found[1])
		switch {
		case len(rules) != 1 || !testName.MatchString(function):
			return fmt.Errorf("rule %s needs an ID such as 12.3 or dns.1, and must stand above a test", found[1])
		case ruleStatement.MatchString(found[2]) || ruleReference.MatchString(found[2]):
			return fmt.Errorf("rule %s needs an empty line after it", found[1])
		case rules[0].text != "":
			return fmt.Errorf("rule %s already stands above %s", found[1], rules[0].statedAt)
		}
		rules[0].text = strings.ReplaceAll(found[2], "\n", " ")
		rules[0].statedAt = function
	}
	for _, found := range ruleReference.FindAllStringSubmatch(comment, -1) {
		rules := b.lookUp(found[1])
		if len(rules) == 0 || !testName.MatchString(function) {
			return fmt.Errorf("%q needs an ID such as 12.3 or dns.1, and must stand above a test", found[0])
		}
		for _, r := range rules {
			r.provedBy = append(r.provedBy, function)
		}
	}
	return nil
}

// fill returns the page with a new list below each marker.
func (b ruleBook) fill(page string) (string, error) {
	var problems []error
	lists := map[string]string{}
	byNumber := func(x, y ruleID) int { return cmp.Compare(x.number, y.number) }
	for _, id := range slices.SortedFunc(maps.Keys(b), byNumber) {
		if b[id].text == "" {
			problems = append(problems, fmt.Errorf("no test states rule %v, to which %v refer", id, b[id].provedBy))
		}
		lists[id.section] += b[id].listItem(id)
	}
	page = ruleList.ReplaceAllStringFunc(page, func(old string) string {
		section := ruleList.FindStringSubmatch(old)[1]
		list := lists[section]
		delete(lists, section)
		if list == "" {
			problems = append(problems, fmt.Errorf("section %s has no rules, or a second marker", section))
		}
		return "<!-- rules " + section + " -->\n" + list
	})
	for section := range lists {
		problems = append(problems, fmt.Errorf("%s lacks the marker <!-- rules %s -->", rulesPage, section))
	}
	return page, errors.Join(problems...)
}

// listItem returns the rule in Markdown. The test that states it comes first, and the others are sorted, so that moving a test
// changes nothing.
func (r *rule) listItem(id ruleID) string {
	text := link.ReplaceAllStringFunc(r.text, relativeToPage)
	lead := strings.TrimSpace(cmp.Or(firstSentence.FindString(text), text))
	others := slices.Compact(slices.Sorted(slices.Values(r.provedBy)))
	others = slices.DeleteFunc(others, func(test string) bool { return test == r.statedAt })
	tests := strings.Join(append([]string{r.statedAt}, others...), "`, `")
	return fmt.Sprintf("- %v **%s**%s\n  `%s`\n", id, lead, text[len(lead):], tests)
}

// relativeToPage rewrites the target of a link, which a comment gives from the module's root.
func relativeToPage(match string) string {
	if strings.Contains(match, "://") {
		return match
	}
	return strings.Replace(strings.Replace(match, "](", "](../", 1), "](../test/", "](", 1)
}

func TestRulesAreCollectedFromComments(t *testing.T) {
	book := ruleBook{}
	for _, test := range [][2]string{
		{"TestC", "Proves rules 1.10 and dns.1.\n"},
		{"TestZ", "Three nodes start.\n\nRule 1.10: Later. It has\ntwo lines.\n\nRule 1.2: Earlier, by [a page](README.md).\n"},
		{"TestA", "Rule dns.1: See [the gate](test/gate).\n\nProves rule 1.10.\n"},
	} {
		testenv.Check(t, book.addComment(test[0], test[1]))
	}
	got, err := book.fill("## 1\n\n<!-- rules 1 -->\n- old\n\nProse.\n\n<!-- rules dns -->\n")
	want := "## 1\n\n<!-- rules 1 -->\n" +
		"- 1.2 **Earlier, by [a page](../README.md).**\n  `TestZ`\n" +
		"- 1.10 **Later.** It has two lines.\n  `TestZ`, `TestA`, `TestC`\n" +
		"\nProse.\n\n<!-- rules dns -->\n" +
		"- dns.1 **See [the gate](gate).**\n  `TestA`, `TestC`\n"
	if err != nil || got != want {
		t.Errorf("page = %s\nerror = %v\nwant %s", got, err, want)
	}
}

func TestFaultyRulesAreRejected(t *testing.T) {
	for _, tc := range []struct{ function, comment, want string }{
		{"TestA", "Rule 1.1: One.\n\nRule 1.1: Two.", "already stands above TestA"},
		{"TestA", "Rule 1.1: One.\nRule 1.2: Two.", "needs an empty line"},
		{"TestA", "Rule 1.1: One.\nProves rule 1.2.", "needs an empty line"},
		{"TestA", "Rule 1: One.", "needs an ID"},
		{"TestA", "Proves rule one.", "needs an ID"},
		{"helper", "Rule 1.1: One.", "above a test"},
		{"TestA", "Proves rule 1.1.", "no test states rule 1.1"},
		{"TestA", "Rule 1.1: One.\n\nRule 2.1: Two.", "lacks the marker <!-- rules 2 -->"},
		{"TestA", "", "section 1 has no rules"},
	} {
		book := ruleBook{}
		err := book.addComment(tc.function, tc.comment)
		if err == nil {
			_, err = book.fill("<!-- rules 1 -->\n")
		}
		if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%q: error = %v, want %q", tc.comment, err, tc.want)
		}
	}
}
