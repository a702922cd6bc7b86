// The process information of a browser page. This file replaces this-process.ts there.

/** All pages have this name. Sessions that operators must tell apart need names of their own. */
export const processName = 'browser'

/** A page has no environment variables. */
export const environment = (): Readonly<Record<string, string | undefined>> => ({})
