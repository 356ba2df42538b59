package main

import (
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestRemoteAddressIsNoDirectory(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows allows no colon in a name")
	}
	t.Chdir(t.TempDir())
	open := func(address string) (listableBucket, error) {
		return (&storeFlags{Store: address}).location().open(t.Context())
	}
	for _, address := range []string{
		"backup@nas:rooms", "nas:/srv/rooms", "nas:", "nas::module", "b2:bucket/game", "r:rooms", "minio-01:9000/bucket", "[::1]:9000",
		"192.0.2.1", "192.0.2.10:22", "backup@192.0.2.1", "backup@example.com", "backups.s3.eu-west-1.amazonaws.com", "s3.example.com/bucket",
		"1234.r2.cloudflarestorage.com", "S3.US-WEST-004.BACKBLAZEB2.COM", "minio.internal", "arn:aws:s3:::backups", `\\nas\backups`,
		"Host=db;Username=game;Password=canary", "host=db;username=game;password=canary", "Server=db; password=canary;",
		"User ID=game;Password=can/ary canary", "Data Source=db", "Host=db Password=canary", "AccountName=a;AccountKey=canary",
		"jdbc:postgresql://db/game?password=canary", "jdbc:postgresql:game?password=canary", "postgres:/ann:canary@db", "ann:canary@db/game",
		"s3://backups", "sftp://ann:canary@nas/rooms", "file:///backups", "postgresql+asyncpg://ann:canary@db/game",
	} {
		_, err := open(address)
		if err == nil || !strings.Contains(err.Error(), "invalid --store: use a directory") || strings.Contains(err.Error(), "canary") {
			t.Errorf("%s: got the error %v", address, err)
		}
	}

	for _, existing := range []string{"old@nas:rooms", "game.example.com", "host=db"} {
		testenv.Check(t, os.Mkdir(existing, 0o700))
	}
	for _, address := range []string{
		"rooms", "rooms.backup", "game.io", "rooms.2027.01.03", "rooms.v1.2.bak", ".trunkline/rooms", "rooms@2027-01-03", "date=2027-01-03",
		"backup-2027-01-03T04:00:00+00:00", "backups/nas:rooms", `C:\backups`, "d:/backups", "./backup@nas:rooms", "../a.s3.amazonaws.com",
		"./Host=db;Password=x", "/srv/ann:x@y", "old@nas:rooms", "game.example.com/monday", "host=db",
	} {
		bucket, err := open(address)
		if _, isDir := bucket.(store.Dir); !isDir {
			t.Errorf("%s: got %T, %v", address, bucket, err)
		}
	}
}
