// The page's requests. The browser adds the viewer's token, and the group decides what that token may do.
import { report } from './dom.ts'
import type { KeyAction, KeyAnswers } from '../api/keys-api.ts'

type Query = Record<string, string>

/** While a request is pending, the server must show at this interval in ms that its process runs. */
const CHECK_MS = 1_000
/** The time in ms that the server has for that. */
const ALIVE_MS = 4_000
/** A server gives up on the group after 40 s. A proxy may have passed the request to one that hangs, and the check to another. */
const MAX_WAIT_MS = 45_000

/** A failed request. `status` is 0 if the server did not answer, and 204 if the group has no such data. */
export class RequestError extends Error {
  status = 0
}

/** The URL of a route, for the group that the page shows. */
export function urlOf(path: string, query: Query = {}): URL {
  const group = new URLSearchParams(location.search).get('group')
  const search = new URLSearchParams(group === null ? query : { ...query, group })
  // The document's own URL may contain a password, which `fetch` refuses.
  return new URL(`${path}?${search}`, location.origin + location.pathname)
}

/** Returns the body of the answer. A failover may delay it, but a server that stands still ends the wait. */
async function request(url: URL, init?: RequestInit): Promise<string> {
  const doubt = init === undefined ? '' : ', so the outcome is unknown'
  const pending = new AbortController()
  void abortAtSilence(pending)
  const signal = AbortSignal.any([pending.signal, AbortSignal.timeout(MAX_WAIT_MS)])
  const [{ status, headers }, body] = await fetch(url, { ...init, signal })
    .then(async (response) => [response, await response.text()] as const)
    .catch(() => {
      throw new RequestError(`The server did not respond${doubt}.`)
    })
    .finally(() => pending.abort())
  // Coppice answers no request with HTML. A proxy does, also with status 200 if it wants the viewer to log in.
  if (headers.get('content-type')?.startsWith('text/html') === true)
    throw Object.assign(new RequestError(`A proxy answered with status ${status}${doubt}.`), { status })
  if (status === 200) return body
  throw Object.assign(new RequestError(body.trim() || `The answer has status ${status}${doubt}.`), { status })
}

async function abortAtSilence(pending: AbortController): Promise<void> {
  for (await sleep(CHECK_MS); !pending.signal.aborted; await sleep(CHECK_MS))
    await fetch(urlOf('livez'), { cache: 'no-store', signal: AbortSignal.timeout(ALIVE_MS) }).catch(() =>
      pending.abort(),
    )
}

const sleep = (ms: number): Promise<void> => new Promise((resolve) => window.setTimeout(resolve, ms))

export async function get<T>(path: string, query?: Query): Promise<T> {
  return JSON.parse(await request(urlOf(path, query))) as T
}

/** Whether a repetition of the request would fail in the same way. A proxy may ask for patience with 408 or 429. */
export function isRefusal(error: unknown): boolean {
  return error instanceof RequestError && error.status > 200 && error.status < 500 && ![408, 429].includes(error.status)
}

export function ask<Q extends keyof KeyAnswers>(query: Q, parameters: Query): Promise<KeyAnswers[Q]> {
  return get('page/keys', { query, ...parameters })
}

/** Requests a change. Returns the server's confirmation or the error, which begins with the `subject` if there is one. */
export async function post(url: URL, body: object, subject?: string): Promise<string | Error> {
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
  const prefix = subject === undefined ? '' : `${subject}: `
  try {
    return prefix + (await request(url, init))
  } catch (error) {
    return Object.assign(error as Error, { message: prefix + (error as Error).message })
  }
}

/** Shows the outcome of a change in `status`, and returns whether the change was made. */
export async function shownIn(status: HTMLElement, pending: Promise<string | Error>): Promise<boolean> {
  report(status, '…')
  const outcome = await pending
  report(status, outcome)
  return typeof outcome === 'string'
}

/** `subject` names the key or the lock, because the viewer may have opened another one before the answer. */
export function change(action: KeyAction, subject: string): Promise<string | Error> {
  return post(urlOf('page/keys/change'), action, subject)
}

/**
 * Returns a function that runs `refresh` now, and then repeatedly until the part of the page around `status` is hidden.
 * `refresh` must pass each request through `current`, which rejects once a later run has begun. Failures are shown in
 * `status`.
 */
export function poller(
  status: HTMLElement,
  everyMs: number,
  refresh: (current: <T>(answer: Promise<T>) => Promise<T>) => Promise<void>,
): () => void {
  let runs = 0
  const poll = async (run: number): Promise<void> => {
    const current = <T>(answer: Promise<T>): Promise<T> =>
      answer.finally(() => {
        if (run !== runs) throw new Error('a later request has replaced this one')
      })
    for (let isFirst = true; run === runs && status.closest('[hidden]') === null; isFirst = false) {
      try {
        if (isFirst || !document.hidden) {
          await refresh(current)
          report(status, '')
        }
      } catch (error) {
        if (run !== runs) return
        report(status, error as Error)
        // A refusal would only repeat, and fill the audit log.
        if (isRefusal(error)) return
      }
      await sleep(everyMs)
    }
  }
  return () => void poll(++runs)
}
