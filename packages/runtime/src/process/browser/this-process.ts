// The process information of a browser page. This file replaces this-process.ts there.
import type { Diagnostics } from '@coppice/protocol'

/**
 * The process name, which is the same for all pages. If operators must distinguish sessions, give the sessions explicit
 * names.
 */
export const processName = 'browser'

/** A page has no environment variables. */
export const environment = (): Readonly<Record<string, string | undefined>> => ({})

/** A page has no tracing channel, and warns on its console. */
export const diagnostics: Diagnostics = {
  of: () => diagnostics,
  isTracing: false,
  trace: (_event, run) => run(),
  // oxlint-disable-next-line no-console
  warn: (message) => console.warn(message),
}

/** A page cannot carry a value through the awaits of a function. */
export const newAsyncContext = undefined
