// Rotates a cluster's CA in two steps, with as much time between the steps as applications need. In the first step,
// every server gets a certificate from the new CA. Clients that trust only the old CA accept these certificates too. In
// the second step, the old CA is dropped. Each step starts by reading the servers' certificates, so an incomplete step
// can be repeated.
import type { ConfigState, NodeId } from '@coppice/protocol'
import { certificatesIn, fingerprintOf, wallMs, type Credentials } from '@coppice/runtime'
import { askFirst, askServer } from '../ask.ts'
import {
  readAuthorityTexts,
  successorOf,
  withoutPredecessor,
  type AuthorityTexts,
  type ReadAuthority,
} from './authority-texts.ts'
import { exchange } from './hand-over.ts'
import { shownCertificate } from '../x509/shown-certificate.ts'

/** How long a renewal is retried, in ms. A dropped CA ends the links between servers, which can cause an election. */
const RENEW_WITHIN_MS = 15_000

/** One step of a CA rotation. */
export interface ReplacementStep {
  /**
   * `begin` starts a CA rotation, or continues one that is in progress. `drop-old` ends the rotation by dropping the
   * old CA.
   */
  readonly do: 'begin' | 'drop-old'
  /**
   * Servers that are permanently gone or whose key may have leaked. They get no certificate from the new CA, and are
   * refused once the old CA is dropped.
   */
  readonly without?: readonly NodeId[] | undefined
}

/** The state of a rotation after a step. */
export interface Replacement {
  /** The `sha256:…` fingerprints of the CAs that servers have now, the newest last. Clients may use any of them. */
  readonly cas: readonly string[]
  /** The servers that do not present a certificate from the newest CAs yet, each with the reason. */
  readonly missing: readonly string[]
}

interface Server {
  readonly id: NodeId
  readonly address: string
}

/**
 * Carries out one step of a CA rotation, and reports its progress through `report`. `credentials` must be those of a
 * config server. Rejects with a descriptive error if nothing was changed.
 */
export async function replaceAuthority(
  credentials: Credentials,
  state: ConfigState,
  step: ReplacementStep,
  report: (message: string) => void,
): Promise<Replacement> {
  const without = step.without ?? []
  const present = await newestOf(
    state.configServers.filter(({ id }) => !without.includes(id)),
    credentials,
  )
  const leftOut = [...new Set([...present.texts.leftOut, ...without])]
  const isIn = ({ id }: Server): boolean => !leftOut.includes(id)
  const configServers = state.configServers.filter(isIn)
  const replicas = state.servers.filter(isIn)
  const servers = [...configServers, ...replicas]
  if (step.do === 'drop-old' && isUnderWay(present)) {
    const behind = await Promise.all(servers.map((each) => whyBehind(each, present.texts, credentials)))
    const message = behind.filter((each) => each !== undefined)
    if (message.length > 0) throw new Error(`the old CA is still needed: ${message.join('; ')}`)
  }
  const next = { ...(await textsAfter(present, step.do)), leftOut }
  for (const { id, address } of configServers) {
    await exchange(address, credentials, next)
    report(`${id} has the ${step.do === 'begin' ? 'new' : 'remaining'} CA`)
  }
  // A config server that drops the old CA aborts its handshakes, so no replica may be renewing its certificate then.
  const missing: (string | undefined)[] = []
  for (const some of [configServers, replicas])
    missing.push(...(await Promise.all(some.map((each) => follow(each, next, credentials, report)))))
  const { roots } = await readAuthorityTexts(next)
  return { cas: roots.map(fingerprintOf), missing: missing.filter((each) => each !== undefined) }
}

async function textsAfter(present: ReadAuthority, step: ReplacementStep['do']): Promise<AuthorityTexts> {
  if (step === 'begin') return isUnderWay(present) ? present.texts : successorOf(present, wallMs())
  return isUnderWay(present) ? withoutPredecessor(present) : present.texts
}

function isUnderWay({ roots }: ReadAuthority): boolean {
  return roots.length > 1
}

/**
 * Returns the newest CA that any config server has. All config servers must answer, because one that missed the
 * rotation would continue to issue certificates from the old CA.
 */
async function newestOf(configServers: readonly Server[], credentials: Credentials): Promise<ReadAuthority> {
  const answers = await Promise.all(configServers.map(({ address }) => exchange(address, credentials, null)))
  const found = await Promise.all(answers.flatMap((texts) => (texts === null ? [] : [readAuthorityTexts(texts)])))
  const [newest] = found.sort((a, b) => b.rank - a.rank)
  if (newest === undefined) throw new Error('no config server has the CA of this cluster')
  return newest
}

/**
 * Makes a server renew its certificate, unless the server's chain already contains the newest CA certificates. Returns
 * a reason if the chain is still outdated afterwards; otherwise undefined.
 */
async function follow(
  server: Server,
  newest: AuthorityTexts,
  credentials: Credentials,
  report: (message: string) => void,
): Promise<string | undefined> {
  if ((await whyBehind(server, newest, credentials)) === undefined) return undefined
  try {
    const renew = (address: string) => askServer(address, { credentials }, '/renew-now', {})
    await askFirst([server.address], renew, RENEW_WITHIN_MS)
    // Check the certificate again, because the server may have finished an earlier renewal that still used the old CA.
    const behind = await whyBehind(server, newest, credentials)
    if (behind === undefined) report(`${server.id} has a new certificate`)
    return behind
  } catch (error) {
    return `${server.id}: ${(error as Error).message}`
  }
}

async function whyBehind(
  { id, address }: Server,
  { certificates }: AuthorityTexts,
  credentials: Credentials,
): Promise<string | undefined> {
  try {
    const { above } = await shownCertificate(address, { credentials })
    const newest = certificatesIn(certificates).map(fingerprintOf)
    return above.join() === newest.join() ? undefined : `${id} has no certificate from the new CA`
  } catch (error) {
    return `${id}: ${(error as Error).message}`
  }
}
