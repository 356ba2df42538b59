// Tells whether two processes mean the same by a PID. internal/system/pids does the same.

import { readFileSync, readlinkSync } from "node:fs";

/** Returns the kernel's boot ID and this process's PID namespace, separated by a space, or undefined without access to Linux's /proc. */
export function pidScope() {
  try {
    return `${readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim()} ${readlinkSync("/proc/self/ns/pid")}`;
  } catch {
    return undefined;
  }
}
