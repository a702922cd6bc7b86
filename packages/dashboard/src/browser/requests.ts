// The key browser's requests. The browser adds the viewer's token, and the group decides what that token may do.
import { button, byId, say } from './dom.js'
import type { KeyAction, KeyAnswers, Rights } from './keys-api.js'
import { labelOf } from './value-text.js'

const POLL_MS = 1_000

/** A failed request. `status` is 0 if the server did not answer. */
export class RequestError extends Error {
  status = 0
}

async function request(path: string, parameters: Record<string, string>, init?: RequestInit): Promise<Response> {
  const group = new URLSearchParams(location.search).get('group')
  const query = new URLSearchParams(group === null ? parameters : { ...parameters, group })
  const response = await fetch(`${path}?${query}`, init).catch(() => {
    throw new RequestError(`The server did not respond${init === undefined ? '' : ', so the outcome is unknown'}.`)
  })
  if (response.status === 200) return response
  throw Object.assign(new RequestError((await response.text()).trim()), { status: response.status })
}

export async function ask<Q extends keyof KeyAnswers>(
  query: Q,
  parameters: Record<string, string>,
): Promise<KeyAnswers[Q]> {
  return (await request('page/keys', { query, ...parameters })).json() as Promise<KeyAnswers[Q]>
}

let rights: Rights | undefined

/** Reads the viewer's rights once. The style sheet hides the actions that they do not allow. */
export async function loadRights(): Promise<Rights> {
  rights ??= await ask('rights', { key: '' })
  document.body.dataset['scopes'] = rights.scopes.join(' ')
  return rights
}

export const mayWrite = (): boolean => rights?.scopes.includes('write') === true

/** Marks an action as one that is offered only to viewers with this scope. */
export function needing(scope: 'write' | 'lock', action: HTMLElement): HTMLElement {
  action.dataset['needs'] = scope
  return action
}

/** Requests a change, shows its outcome in `status`, and returns whether it was made. */
export async function change(action: KeyAction, status: HTMLElement): Promise<boolean> {
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(action) }
  report(status, '…')
  try {
    report(status, await (await request('page/keys/change', {}, init)).text())
    return true
  } catch (error) {
    report(status, error as Error)
    return false
  }
}

export function report(status: HTMLElement, outcome: string | Error): void {
  status.classList.toggle('failed', typeof outcome !== 'string')
  say(status, typeof outcome === 'string' ? outcome.trim() : outcome.message)
}

/**
 * Returns a function that runs `refresh` now, and then every second while the keys are visible. `refresh` must pass each
 * request through `current`, which rejects once a later run has begun. Failures are shown in `status`.
 */
export function poller(
  status: HTMLElement,
  refresh: (current: <T>(answer: Promise<T>) => Promise<T>) => Promise<void>,
): () => void {
  let runs = 0
  const poll = async (run: number): Promise<void> => {
    const current = <T>(answer: Promise<T>): Promise<T> =>
      answer.finally(() => {
        if (run !== runs) throw new Error('a later request has replaced this one')
      })
    for (let isFirst = true; run === runs; isFirst = false) {
      try {
        const { top, bottom } = byId('keys').getBoundingClientRect()
        if (isFirst || (!document.hidden && top < innerHeight && bottom >= 0)) {
          await refresh(current)
          report(status, '')
        }
      } catch (error) {
        if (run !== runs) return
        report(status, error as Error)
        // A refusal would only repeat, and fill the audit log.
        if (error instanceof RequestError && error.status > 0 && error.status < 500) return
      }
      await new Promise((resolve) => window.setTimeout(resolve, POLL_MS))
    }
  }
  return () => void poll(++runs)
}

/** Offers to take a lock from the holder that its row shows. */
export function offerRevoke(cell: HTMLElement, { hex, token }: { hex?: string; token: number }): void {
  if (cell.dataset['token'] === String(token)) return
  cell.dataset['token'] = String(token)
  if (token === 0 || hex === undefined) return cell.replaceChildren()
  const revoke = (): void => {
    if (confirm(`Take the lock ${labelOf(hex)} from its holder? The holder learns of it only at its next renewal.`))
      void change({ action: 'revoke', key: hex, ifVersion: token }, byId('lock-done'))
  }
  cell.replaceChildren(needing('lock', button('Revoke', revoke, `Revoke ${labelOf(hex)}`)))
}
