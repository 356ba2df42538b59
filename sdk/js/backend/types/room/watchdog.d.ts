declare class Watchdog {
    #private;
    /**
     * Watches the handler that the pending microtasks start, until it waits for something. A later block may be another room's.
     * A breakpoint looks like a block, so a process with a debugger is not watched.
     */
    watchNextCall(): void;
}
export declare const watchdog: Watchdog;
export {};
