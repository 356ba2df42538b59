export declare const NEAR = 20;
export declare const ROUND = 2000;
export declare const SLOWEST_ROUND = 30000;
export declare const SAMPLES = 3;
export declare const STEADY = 6, SPREAD = 8;
export declare const LASTING = 120000;
export declare const SEARCH = 600000;
export declare const LONG_SEARCH = 86400000;
export declare const TRIAL = 5000;
export declare const TRIAL_POLL = 25;
/** Reports whether the round trip `a` is so much shorter than `b` that a move is worthwhile. @param {number} a @param {number} b */
export declare const isNearer: (a: number, b: number) => boolean;
