// Renews the certificate of one server at two thirds of its life, and whenever it is not valid now for the host
// that the server advertises. Open connections stay; new ones show the new certificate.
import { sign } from 'node:crypto'
import { clearTimeout, setTimeout, wallMs, type Credentials, type Timer } from '@coppice/runtime'
import { askFirst, askServer } from './ask.js'
import type { Authority } from './authority.js'
import { certificateOf, namesHost } from './certificates.js'
import { renewedSchema } from './messages.js'
import { hostsFor, newRequest } from './request.js'

/** The wall clock is looked at so often: a timer of 20 days would not see that a machine slept. */
const LOOK_MS = 60_000
/** Without a valid certificate a server is of no use. */
const RETRY_MS = 2_000

/** What a server is renewed with. */
export interface RenewalOptions {
  readonly credentials: Credentials
  /** Of a config server, which renews itself as soon as it has the CA. */
  readonly authority?: Authority | undefined
  /** host:port of config servers, as they are known now. */
  readonly configServers: () => readonly string[]
  /** The host that the server advertises; undefined while that is not known. */
  readonly host?: (() => string | undefined) | undefined
  /** Told in words what was renewed, or why not. */
  readonly log: (words: string) => void
  readonly nowMs?: (() => number) | undefined
}

/** Looks after the certificate of one server, from `start` to `close`. */
export class Renewal {
  readonly #options: RenewalOptions
  readonly #nowMs: () => number
  #timer: Timer | undefined
  #underWay: Promise<void> | undefined
  /** Checks run one after the other, so that a later one sees the result of a renewal. */
  #looking = Promise.resolve()
  #closed = false
  #said = ''

  constructor(options: RenewalOptions) {
    this.#options = options
    this.#nowMs = options.nowMs ?? wallMs
  }

  get isDue(): boolean {
    const { notBeforeMs, notAfterMs } = this.#options.credentials
    return !this.#isValid || this.#nowMs() >= notBeforeMs + ((notAfterMs - notBeforeMs) * 2) / 3
  }

  /** A certificate that was issued under a wrong clock may not have begun yet. */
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

  close(): void {
    this.#closed = true
    clearTimeout(this.#timer)
  }

  /** Gets a new key and certificate now; asked for twice at once it is one. */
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
        this.#say(`the certificate ${this.#problem} and cannot be renewed yet: ${message}`)
      })
    }
    if (this.#closed) return
    // A fresh certificate that is not valid either (a wrong clock here, an older config server) is not replaced at once.
    this.#timer = setTimeout(() => this.start(), hasFailed && !this.#isValid ? RETRY_MS : LOOK_MS).unref()
  }

  get #problem(): string {
    const { notBeforeMs, notAfterMs } = this.#options.credentials
    if (this.#nowMs() < notBeforeMs) return `is not valid before ${dayOf(notBeforeMs)}`
    if (this.#nowMs() >= notAfterMs) return `ended on ${dayOf(notAfterMs)}`
    return this.#isValid ? `ends on ${dayOf(notAfterMs)}` : `does not name ${this.#options.host?.()}`
  }

  async #renew(): Promise<void> {
    const { credentials, authority } = this.#options
    const { key, request } = await newRequest(this.#options.host?.())
    const renewed = authority?.ready === true ? await this.#byItself(authority, request) : await this.#asked(request)
    credentials.replace({ key, ...renewed })
    this.#say(`has a new certificate, which ends on ${dayOf(credentials.notAfterMs)}`)
  }

  async #byItself(authority: Authority, request: string): Promise<{ chain: string; roots: string }> {
    const { chain, name } = this.#options.credentials
    return {
      chain: await authority.issue(request, name, hostsFor(request, certificateOf(chain)!)),
      roots: authority.roots,
    }
  }

  /** The certificate is shown as text: one that has ended could not be shown by TLS. */
  async #asked(request: string): Promise<{ chain: string; roots: string }> {
    const { credentials, configServers } = this.#options
    const certificate = certificateOf(credentials.chain)!.toString()
    const signature = sign('sha256', Buffer.from(request), String(credentials.contextOptions.key)).toString('base64')
    const question = { certificate, request, signature }
    return askFirst(configServers(), (address) =>
      askServer(address, { ca: credentials.roots }, '/renew', question, renewedSchema),
    )
  }

  /** What is the same as before is not said again. */
  #say(words: string): void {
    if (words !== this.#said) this.#options.log(words)
    this.#said = words
  }
}

function dayOf(ms: number): string {
  return new Date(ms).toISOString().slice(0, 10)
}

/**
 * Keeps a server ready that does not run now, by another one on its machine that does: renews its
 * certificate in time and when the CA is being replaced, and closes its door with the other's.
 */
export async function renewIdle(
  idle: Credentials,
  running: Credentials,
  configServers: readonly string[],
): Promise<void> {
  const renewal = new Renewal({ credentials: idle, configServers: () => configServers, log: () => undefined })
  if (idle.door !== running.door) idle.setDoor(running.door)
  if (renewal.isDue || idle.roots !== running.roots) await renewal.renew()
}
