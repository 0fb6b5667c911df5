// The levels of a log, the most severe first. The server reads an event's level, and gives it one of these names.

export const levels = ["fatal", "error", "warn", "info", "debug", "trace"] as const;
export type Level = (typeof levels)[number];

const labels = [/^(fatal|panic|crit|emerg|alert)/i, /^(err|severe)/i, /^warn/i, /^(info|notice)/i, /^debug/i, /^trace/i];

// Returns the level whose colour a label gets, such as that of a series in the result of any query.
export const levelOf = (label: string): Level | undefined => levels[labels.findIndex((pattern) => pattern.test(label))];
