declare class Watchdog {
    #private;
    /**
     * Lets the worker thread kill the process if the next handler, which the pending microtasks start, blocks it. The watch ends when that
     * handler first waits for something, because a later block may be another room's. A breakpoint looks like a block, so a process with a
     * debugger is not watched.
     */
    watchNextCall(): void;
}
export declare const watchdog: Watchdog;
export {};
