// Rooms that pass unique items to each other, for the test of backups.
import { existsSync } from "node:fs";
import { Room, call } from "@trunkline/rooms";
import { z } from "zod";

class Bag extends Room {
  state = { items: Array.from({ length: 10 }, (_, n) => `${this.id}/${n}`) };
  view() { return this.user; }

  give = call(z.string(), (to) => {
    if (this.state.items.length) this.post(Bag, to).receive(this.state.items.shift()!);
  });
  receive(item: string) { this.state.items.push(item); }

  /** Each clock is a new room, so the latest ones are in the backup's store but not in its snapshot of the cluster. */
  wind = call(z.string(), (id) => { this.post(Clock, id).wind(); });
  ship = call(() => { this.post(Courier).carry(this.state.items.shift()!); });
}

class Clock extends Room {
  state = { rings: 0 };
  wind() { this.alarmAt = Date.now() + 45_000; }
  alarm() { this.state.rings++; }
}

/** Deletes itself while its post cannot be delivered. */
class Courier extends Room {
  state = {};
  carry(item: string) {
    this.post(Vault).receive(item);
    this.delete();
  }
}

class Vault extends Room {
  state = { items: [] as string[] };
  receive(item: string) {
    if (existsSync("/etc/vault-closed")) throw new Error("the vault is closed on this machine");
    this.state.items.push(item);
  }
}

export const trading = { bag: Bag, clock: Clock, courier: Courier, vault: Vault };
