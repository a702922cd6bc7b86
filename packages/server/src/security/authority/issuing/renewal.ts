// Renews the certificate of one server after two thirds of the certificate's lifetime. The certificate is also renewed
// if it is outside its validity period, or lacks the server's host or one of the cluster's additional names. Open
// connections are not affected; new connections present the new certificate.
import { sign } from 'node:crypto'
import { clearTimeout, setTimeout, wallMs, type Credentials, type Timer } from '@coppice/runtime'
import { askFirst, askServer } from '../ask.ts'
import type { Authority } from '../ca/authority.ts'
import { rankOfChain } from '../ca/authority-texts.ts'
import { certificateOf, hostsIn, namesHost } from '../x509/certificates.ts'
import { followsNames, type Names } from '../settings/names.ts'
import { hostsFor, newRequest } from '../x509/request.ts'

/**
 * The interval in ms at which the certificate's age is checked against the wall clock. A single timer of 20 days would
 * fire late if the host was suspended in the meantime.
 */
const LOOK_MS = 60_000
/** The retry interval in ms while the server has no valid certificate, and is therefore unusable. */
const RETRY_MS = 2_000

/** The options of a `Renewal`. */
export interface RenewalOptions {
  readonly credentials: Credentials
  /**
   * The server's copy of the CA; present only on a config server. A config server that has the CA issues its own
   * certificate.
   */
  readonly authority?: Authority | undefined
  /** host:port of config servers, as they are known now. */
  readonly configServers: () => readonly string[]
  /** The host that the server advertises; undefined while that is not known. */
  readonly host?: (() => string | undefined) | undefined
  readonly names?: (() => Names) | undefined
  /** Receives a message about each renewal or its failure. */
  readonly log: (message: string) => void
  readonly nowMs?: (() => number) | undefined
}

/** Keeps the certificate of one server renewed, from `start` until `close`. */
export class Renewal {
  readonly #options: RenewalOptions
  readonly #nowMs: () => number
  #timer: Timer | undefined
  #underWay: Promise<void> | undefined
  /** Checks run one after the other, so that a later one sees the result of a renewal. */
  #looking = Promise.resolve()
  #closed = false
  #lastLogged = ''

  constructor(options: RenewalOptions) {
    this.#options = options
    this.#nowMs = options.nowMs ?? wallMs
  }

  get hasNames(): boolean {
    const { credentials, names } = this.#options
    return followsNames(hostsIn(certificateOf(credentials.chain)!), names?.() ?? [])
  }

  get isDue(): boolean {
    const { notBeforeMs, notAfterMs } = this.#options.credentials
    return !this.#isValid || !this.hasNames || this.#nowMs() >= notBeforeMs + ((notAfterMs - notBeforeMs) * 2) / 3
  }

  /**
   * The start of the validity period is checked too, because a certificate that was issued by a host with a wrong clock
   * may not be valid yet.
   */
  get #isValid(): boolean {
    const { notBeforeMs, notAfterMs, chain } = this.#options.credentials
    const now = this.#nowMs()
    const host = this.#options.host?.()
    return notBeforeMs <= now && now < notAfterMs && (host === undefined || namesHost(certificateOf(chain)!, host))
  }

  /** Checks the certificate now, and periodically from then on. */
  start(): void {
    this.#looking = this.#looking.then(() => this.#look())
  }

  /** Rejects unless the certificate then has the current names. A renewal that is under way may have missed them. */
  async followNames(): Promise<void> {
    for (let attempt = 0; attempt < 2 && !this.hasNames; attempt++) await this.renew()
    if (!this.hasNames) throw new Error('the config server that issued its certificate does not have the names yet')
  }

  close(): void {
    this.#closed = true
    clearTimeout(this.#timer)
  }

  /** Obtains a new key and certificate now. Concurrent calls share one renewal. */
  renew(): Promise<void> {
    this.#underWay ??= this.#renew().finally(() => {
      this.#underWay = undefined
    })
    return this.#underWay
  }

  async #look(): Promise<void> {
    if (this.#closed) return
    clearTimeout(this.#timer)
    let hasFailed = false
    if (this.isDue) {
      await this.renew().catch(({ message }: Error) => {
        hasFailed = true
        this.#logOnce(`the certificate ${this.#problem} and cannot be renewed yet: ${message}`)
      })
    }
    if (this.#closed) return
    // Retry quickly only after a failed renewal. A successful renewal can also yield an invalid certificate, if the
    // local clock is wrong. Renewing again at once would not help in that case.
    this.#timer = setTimeout(() => this.start(), hasFailed && !this.#isValid ? RETRY_MS : LOOK_MS).unref()
  }

  get #problem(): string {
    const { notBeforeMs, notAfterMs } = this.#options.credentials
    if (this.#nowMs() < notBeforeMs) return `is not valid before ${dayOf(notBeforeMs)}`
    if (this.#nowMs() >= notAfterMs) return `expired on ${dayOf(notAfterMs)}`
    if (this.#isValid && !this.hasNames) return 'has outdated additional names'
    return this.#isValid ? `expires on ${dayOf(notAfterMs)}` : `is not valid for ${this.#options.host?.()}`
  }

  async #renew(): Promise<void> {
    const { credentials, authority, configServers } = this.#options
    const { key, request } = await newRequest(this.#options.host?.())
    const { chain, roots } =
      authority?.ready === true
        ? await this.#byItself(authority, request)
        : await askToRenew(credentials, configServers(), request)
    credentials.replace({ key, chain, roots })
    this.#logOnce(`has a new certificate, which expires on ${dayOf(credentials.notAfterMs)}`)
  }

  async #byItself(authority: Authority, request: string): Promise<{ chain: string; roots: string }> {
    const { chain, name } = this.#options.credentials
    return {
      chain: await authority.issue(request, name, await hostsFor(request, certificateOf(chain)!)),
      roots: authority.roots,
    }
  }

  /** Logs a message unless it repeats the last one. */
  #logOnce(message: string): void {
    if (message !== this.#lastLogged) this.#options.log(message)
    this.#lastLogged = message
  }
}

/**
 * Requests a new certificate from a config server whose CA has at least this rank. The current certificate is sent in the
 * request body, because it may have expired and would then fail the TLS handshake.
 */
export function askToRenew(
  credentials: Credentials,
  configServers: readonly string[],
  request: string,
  leastRank = rankOfChain(credentials.chain),
): Promise<{ chain: string; roots: string }> {
  const certificate = certificateOf(credentials.chain)!.toString()
  const question = { certificate, request, signature: signatureOf(request, credentials) }
  return askFirst(configServers, async (address) => {
    const answer = await askServer(address, { ca: credentials.roots }, '/renew', question)
    checkNotOlder(address, answer.chain, leastRank)
    return answer
  })
}

/** Shows that a certificate request comes from the holder of the present key. */
export function signatureOf(request: string, { contextOptions }: Credentials): string {
  return sign('sha256', Buffer.from(request), String(contextOptions.key)).toString('base64')
}

/** A config server that has missed a step of a rotation must not take another server back to the old CA. */
export function checkNotOlder(address: string, chain: string, leastRank: number): void {
  if (rankOfChain(chain) < leastRank) throw new Error(`${address}: the config server has an outdated CA`)
}

function dayOf(ms: number): string {
  return new Date(ms).toISOString().slice(0, 10)
}

/**
 * Updates the credentials of a stopped server from those of a running server on the same host. The stopped server gets
 * the running server's authentication mode. Its certificate is renewed if a renewal is due or the two servers trust
 * different CAs.
 */
export async function renewIdle(
  idle: Credentials,
  running: Credentials,
  configServers: readonly string[],
): Promise<void> {
  const renewal = new Renewal({ credentials: idle, configServers: () => configServers, log: () => undefined })
  if (idle.authMode !== running.authMode) idle.setAuthMode(running.authMode)
  if (renewal.isDue || idle.roots !== running.roots) await renewal.renew()
}
