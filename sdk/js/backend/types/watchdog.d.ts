declare class Watchdog {
    #private;
    /** Watches the process until `remove`. A breakpoint looks like a block, so a process with a debugger is not watched. @param {object} call */
    add(call: object): void;
    /** @param {object} call */
    remove(call: object): void;
}
export declare const watchdog: Watchdog;
export {};
