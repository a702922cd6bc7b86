// The process information of a browser page. This file replaces this-process.ts there.

/**
 * The process name, which is the same for all pages. If operators must distinguish sessions, give the sessions explicit
 * names.
 */
export const processName = 'browser'

/** A page has no environment variables. */
export const environment = (): Readonly<Record<string, string | undefined>> => ({})
