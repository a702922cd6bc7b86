// The user's connection options, validated once at the API boundary. An error names the invalid field.
import {
  CLERK_WINDOW,
  CoppiceError,
  isName,
  MAX_ZONE_CHARS,
  parseHostPort,
  positiveDuration,
  shownDuration,
  type AbortSignalLike,
  type Duration,
} from '@coppice/protocol'
import * as z from 'zod/mini'
import { isSignal } from '../client/calls/failures.ts'

const duration = z.custom<Duration>((value) => positiveDuration(value as Duration) !== undefined, {
  error: ({ input }) =>
    `must be a positive number of ms, or a string such as "10s", not ${shownDuration(input as Duration)}`,
})

// zod's `record` would add 2.5 KB to the client's bundle.
const isAddressMap = (map: unknown): boolean =>
  Object.prototype.toString.call(map) === '[object Object]' &&
  Object.values(map as object).every((address) => typeof address === 'string')

const optionsSchema = z.strictObject({
  group: z.optional(z.string().check(z.refine(isName, 'must be 1–64 characters from a–z 0–9 . _ -'))),
  awaitGroup: z.optional(z.boolean()),
  timeout: z.optional(duration),
  ordered: z.optional(z.boolean()),
  failFast: z.optional(z.boolean()),
  maxInFlight: z.optional(z.int().check(z.gte(1), z.lte(CLERK_WINDOW))),
  maxInFlightBytes: z.optional(z.int().check(z.gte(1))),
  suspend: z.optional(z.boolean()),
  silence: z.optional(duration),
  zone: z.optional(z.string().check(z.minLength(1), z.maxLength(MAX_ZONE_CHARS))),
  standby: z.optional(z.string().check(z.refine((text) => parseHostPort(text) !== undefined, 'must be HOST:PORT'))),
  token: z.optional(z.string().check(z.maxLength(255))),
  ca: z.optional(
    z.union(
      [z.string().check(z.minLength(1)), z.array(z.string()).check(z.minLength(1))],
      'must be a fingerprint (sha256:…) or a CA certificate in PEM format',
    ),
  ),
  addressMap: z.optional(z.custom(isAddressMap, 'must be an object that maps addresses to addresses')),
  proxy: z.optional(z.boolean()),
  signal: z.optional(z.custom<AbortSignalLike>(isSignal, 'must be an AbortSignal')),
})

/** Options of a client over real sockets. Invalid options throw INVALID_ARGUMENT, which names each invalid field. */
export interface ConnectOptions {
  /** Overrides the group of the URL. Default `main`. */
  readonly group?: string | undefined
  /**
   * False: connecting fails with NOT_FOUND as soon as the config servers report that there is no such group. By default
   * the client waits, because the group may be about to be formed.
   */
  readonly awaitGroup?: boolean | undefined
  /** The timeout of each call and of connecting. A number is milliseconds. Default '10s'. */
  readonly timeout?: Duration | undefined
  /**
   * If false, concurrent writes may take effect in any order, so that no write waits for a large or delayed one. This
   * suits a connection that many independent callers share. Default true.
   */
  readonly ordered?: boolean | undefined
  /**
   * If true, calls fail at once with UNAVAILABLE and the outcome `not-applied` while no member of the group can be
   * reached. Connecting, renewals and calls with `wait: Infinity` still wait. Default false.
   */
  readonly failFast?: boolean | undefined
  /** The maximum number of requests in flight; further calls wait. Default 1,024, at most 4,096. */
  readonly maxInFlight?: number | undefined
  /** The maximum total size of the requests in flight, in bytes. Default 16 MiB. */
  readonly maxInFlightBytes?: number | undefined
  /**
   * The default of the option `suspend` for the store's locks, permits, sessions, elections and registrations. If true, a
   * holder that misses its deadline is suspended instead of lost, and resumes if the store still has it. Default false.
   * A resumed lock that the program neither listens to nor uses within its ttl is released. Prefer the option of each call.
   */
  readonly suspend?: boolean | undefined
  /** The time to wait for a server's reply before trying other servers. Default '1s'. */
  readonly silence?: Duration | undefined
  /**
   * The client's zone, as given to servers with `--zone`. Reads go to a replica in this zone while one is available.
   */
  readonly zone?: string | undefined
  /**
   * The address of a standby's replica, as `coppice status` shows it. It serves this client's stale reads and watches, and
   * lets the client connect while the rest of the cluster is out of reach. Default: a standby in the client's zone.
   */
  readonly standby?: string | undefined
  /**
   * The access token, which a secured cluster requires. Default: the environment variable COPPICE_TOKEN, if the client
   * connects to COPPICE_URL.
   */
  readonly token?: string | undefined
  /**
   * The cluster's CA: its fingerprint `sha256:…` (or several), or its certificate as PEM. Enables TLS. Overrides `ca`
   * of the URL.
   */
  readonly ca?: string | readonly string[] | undefined
  /**
   * Maps an address that a server advertises to the address that the client dials instead: `{ '10.0.0.1:7111':
   * '127.0.0.1:8111' }`. Overrides `map` of the URL.
   */
  readonly addressMap?: Readonly<Record<string, string>> | undefined
  /**
   * If true, the addresses belong to proxies that terminate TLS, as in a `coppice+wss://` URL. The proxies'
   * certificates are verified by host name, against `ca` (PEM) if it is given and otherwise against the CAs that Node
   * trusts.
   */
  readonly proxy?: boolean | undefined
  /** Aborts the attempt to connect with an AbortError. Has no effect on an established connection. */
  readonly signal?: AbortSignalLike | undefined
}

/** Throws INVALID_ARGUMENT naming each wrong field. */
export function checkConnectOptions(options: ConnectOptions): void {
  const parsed = optionsSchema.safeParse(options)
  if (parsed.success) return
  const message = `connect options: ${z.prettifyError(parsed.error)}`
  throw new CoppiceError(message, { code: 'INVALID_ARGUMENT', outcome: 'not-applied', cause: parsed.error })
}
