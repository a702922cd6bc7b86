// The URL of a secured cluster, and the line with which a host joins it: `coppice://…?ca=…#join-…`.
import type { AdminClient } from '@coppice/clerk'
import { DEFAULT_GROUP } from '@coppice/protocol'
import type { Credentials } from '@coppice/runtime'
import { configStateOf, type Operator } from '../../base/operator.ts'
import { ownCredentials } from '../own-credentials.ts'
import { joinSecret, type JoinUses } from './first-secrets.ts'

/** Returns the cluster URL that applications need in addition to their token. */
export function urlOf(
  configServers: readonly string[],
  { rootFingerprints }: Pick<Credentials, 'rootFingerprints'>,
  group = DEFAULT_GROUP,
): string {
  return `coppice://${configServers.join()}${group === DEFAULT_GROUP ? '' : `/${group}`}?ca=${rootFingerprints.join()}`
}

/** Creates a join line with a new secret. */
export async function newJoinLine(admin: AdminClient, url: string, uses?: JoinUses): Promise<string> {
  return `${url}#${await joinSecret(admin, uses)}`
}

/** The URL with today's config servers. The one that `coppice init` has printed names only the first host. */
export async function currentUrl(operator: Operator, group: string | undefined): Promise<string> {
  const addresses = (await configStateOf(operator)).configServers.map(({ address }) => address)
  const rootFingerprints = operator.ca ?? ownCredentials(operator)?.rootFingerprints ?? []
  return urlOf(addresses, { rootFingerprints }, group)
}
