package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/server"
)

type keygenCommand struct {
	Name   string `arg:"" optional:"" default:"trunkline" help:"Name of the cluster."`
	Output string `short:"o" help:"Key file to create (mode 0600). If omitted, the command writes to standard output." placeholder:"FILE"`
}

func (c *keygenCommand) Run(w *cli) error {
	if err := trust.CheckName(c.Name); err != nil {
		return usageError{err}
	}
	if c.Output == "" && strings.HasSuffix(c.Name, ".key") {
		return usageErrorf("cluster name %q looks like a file name; to write that file, use 'trunkline keygen -o %s'", c.Name, c.Name)
	}

	text, err := trust.Generate(c.Name)
	if err != nil {
		return err
	}
	if c.Output == "" {
		_, err := w.stdout.Write(text)
		return err
	}

	f, err := os.OpenFile(c.Output, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("key file %s already exists; move it or choose another file", c.Output)
	}
	if err != nil {
		return fmt.Errorf("create key file: %w", err)
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		_ = os.Remove(c.Output)
		return fmt.Errorf("write key file: %w", err)
	}

	_, _ = fmt.Fprintf(w.stderr, "Wrote %s, the key file of cluster %s. Nodes without an invite need a copy (--key-file). Keep it secret, because any machine with a copy can join.\n", c.Output, c.Name)
	return nil
}

type keyCommand struct {
	Add    keyAddCommand    `cmd:"" help:"Add a secret to the key file of every live node."`
	Use    keyUseCommand    `cmd:"" help:"Switch all nodes to a different primary secret."`
	Drop   keyDropCommand   `cmd:"" help:"Remove a secret from the key file of every node."`
	Status keyStatusCommand `cmd:"" help:"List the cluster secrets and the nodes that have them."`
}

type keyStatusCommand struct {
	queryFlags
}

func (c *keyStatusCommand) Run(ctx context.Context, w *cli, client *admin.Client) error {
	list, err := client.Keys(ctx)
	return c.printResult(w, list, err, func(t io.Writer) {
		writeRow(t, "KEY", "PRIMARY", "MISSING AT")
		for _, k := range list.Keys {
			writeRow(t, k.ID, yesNo(k.Primary), cmp.Or(strings.Join(k.Missing, " "), "-"))
		}

		writeRow(t, "")
		writeRow(t, "NODE", "PRIMARY", "KEYS")
		for _, m := range list.Members {
			if m.Error != "" {
				writeRow(t, m.NodeID, "-", m.Error)
				continue
			}
			writeRow(t, m.NodeID, orDash(m.Primary), strings.Join(m.Keys, " "))
		}
	})
}

type keyAddCommand struct {
	adminFlags
	outputFlags
	SecretFile string `help:"Key file (mode 0600) containing the new secret. Default: a generated secret." placeholder:"FILE"`
}

func (c *keyAddCommand) Run(ctx context.Context, w *cli, client *admin.Client) error {
	var req admin.AddKeyRequest
	if c.SecretFile != "" {
		text, err := server.ReadSecret("--secret-file", c.SecretFile)
		if err != nil {
			return err
		}
		secret, err := trust.ParseOneKey(text)
		if err != nil {
			return fmt.Errorf("parse --secret-file %s: %w", c.SecretFile, err)
		}
		req.Secret = secret.Reveal()
	}

	added, err := client.AddKey(ctx, req)
	return c.printResult(w, added, err, func(t io.Writer) {
		writeRow(t, "added", added.ID)
		writeRow(t, "Next: `trunkline key use "+added.ID+"`, once `trunkline key status` shows the secret on all nodes.")
	})
}

type keyArg struct {
	ID string `arg:"" help:"Fingerprint of the secret, as shown by 'trunkline key status'." case:"lower"`
}

type keyUseCommand struct {
	adminFlags
	outputFlags
	keyArg
}

func (c *keyUseCommand) Run(ctx context.Context, w *cli, client *admin.Client) error {
	used, err := client.UseKey(ctx, c.ID)
	return c.printResult(w, used, err, func(t io.Writer) {
		writeRow(t, "primary", used.ID)
		writeRow(t, "Next: `trunkline key drop OLD`, once `trunkline key status` shows this one as primary on all nodes.")
	})
}

type keyDropCommand struct {
	adminFlags
	outputFlags
	confirmFlag
	keyArg
}

func (c *keyDropCommand) Run(ctx context.Context, w *cli, client *admin.Client) error {
	warning := fmt.Sprintf("This removes the secret %s from the key file of every node. An offline node with only this secret will need a new key file to rejoin. Keep a copy of the key file for your earlier snapshots.", c.ID)
	if err := c.confirm(w, warning, "its fingerprint", c.ID); err != nil {
		return err
	}
	err := client.DropKey(ctx, c.ID)
	return c.printResult(w, map[string]string{"dropped": c.ID}, err, func(t io.Writer) { writeRow(t, "dropped", c.ID) })
}
