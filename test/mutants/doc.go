// Package mutants switches off one fencing rule at a time, and checks that a test notices. Run it with `make mutants`.
package mutants
