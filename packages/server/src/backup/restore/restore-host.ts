// `coppice init --restore`: uses backup files to create the replica's data, the config server's data and the CA on a
// new cluster's first host.
import { join } from 'node:path'
import { foundRegister } from '@coppice/configsvc/server'
import { DEFAULT_GROUP, successorId, type BackupManifest, type ClusterId } from '@coppice/protocol'
import { DEFAULT_CLUSTER_SIZE, sharesHost, sizeFor } from '@coppice/protocol/internal/helpers'
import { confirm } from '../../base/confirm.ts'
import { ExitError, EXIT } from '../../base/exit.ts'
import { note } from '../../base/note.ts'
import type { Machine } from '../../host/machine-file.ts'
import { withBackups } from '../read/read-backups.ts'
import { recordRestore } from '../recover/recover.ts'
import { newestOf, surveyCluster } from '../recover/recovery-plan.ts'
import { describeSilence } from '../recover/recovery-report.ts'
import { storeConfigTrust } from './config-trust.ts'
import { foundedGroups } from './restore-groups.ts'
import { describeRestored, restoreFiles, type RestoreSettings } from './restore-into.ts'

export interface RestoreHostOptions {
  readonly paths: readonly string[]
  readonly above?: number | undefined
  readonly keepExpired?: boolean | undefined
  readonly force?: boolean | undefined
  readonly yes?: boolean | undefined
}

/** Returns the data formats of the restored groups. */
export function restoreHost(
  settings: RestoreSettings,
  dataDir: string,
  host: Machine,
  { paths, above, keepExpired, force, yes }: RestoreHostOptions,
): Promise<string[]> {
  const { configServer, replica, zone } = host
  return withBackups(settings, paths, { address: configServer.address }, async (files) => {
    files.sort((a, b) => Number(b.head.group === DEFAULT_GROUP) - Number(a.head.group === DEFAULT_GROUP))
    const { head, manifest } = files[0]!
    const own = [configServer.address, replica.address]
    const old = manifest === undefined ? [] : [...manifest.addresses.configServers, ...manifest.addresses.replicas]
    // A restore at other addresses may be a rehearsal, which must not affect the old cluster.
    const replacesOld = own.some((address) => old.includes(address))
    const successor = replacesOld
      ? await checkOldCluster(head.cluster, manifest!, configServer.address, force === true)
      : undefined
    if (manifest?.authority === undefined && manifest?.ca.length !== 0 && yes !== true) await confirmNewUrl(settings)
    const clusterId = successorId(successor ?? head.cluster, Date.now(), Math.random())
    const directory = join(dataDir, replica.id)
    const target = { id: replica.id, directory, group: DEFAULT_GROUP, above, keepExpired, clusterId }
    const restored = await restoreFiles(settings, files, target)
    const configDir = join(dataDir, configServer.id)
    const groups = foundedGroups(
      restored,
      { address: replica.address, zone },
      `${replica.id} was restored from a backup`,
    )
    await foundRegister(configDir, configServer, {
      clusterId,
      groups,
      size: sizeFor(Math.max(groups[0]!.wanted, votingHostsOf(manifest), DEFAULT_CLUSTER_SIZE)),
      removedGroups: manifest?.removedGroups.filter((name) => restored.every(({ group }) => group !== name)) ?? [],
      formerConfigServers: manifest?.configServers ?? [],
    })
    const former = replacesOld ? old.filter((address) => !own.includes(address)) : []
    recordRestore([configDir, target.directory], clusterId, configServer.address, restored, former)
    storeConfigTrust({ configDir, replicaDir: target.directory }, host, manifest?.authority)
    note(describeRestored(restored))
    note(urlNotice(manifest))
    return restored.map(({ format }) => format)
  })
}

/** A backup does not record the size, and its members may have been fewer than its voting hosts. */
function votingHostsOf(manifest: BackupManifest | undefined): number {
  const { configServers = [], replicas = [] } = manifest?.addresses ?? {}
  return configServers.filter((voter) => replicas.some((address) => sharesHost({ address: voter }, { address }))).length
}

const NEW_URL =
  "The backup does not have the key of the old cluster's CA, so this cluster gets a new one: the URL of every application will change."

/**
 * Unencrypted backups lack the key as a rule, so a script that restores one is not stopped. Whoever has the private key
 * of encrypted backups expects to keep the URL.
 */
async function confirmNewUrl({ readIdentity }: RestoreSettings): Promise<void> {
  if (process.stdin.isTTY === true) {
    if (!(await confirm(`${NEW_URL} Restore it anyway?`)))
      throw new ExitError(EXIT.conditionNotMet, 'nothing was restored')
  } else if (readIdentity !== undefined)
    throw new ExitError(
      EXIT.usage,
      `${NEW_URL} Nothing was restored: give a backup that has the key ("coppice backup ls" shows which do), or add --yes`,
    )
}

function urlNotice(manifest: BackupManifest | undefined): string {
  if (manifest?.authority === undefined) return NEW_URL
  const addresses = manifest.addresses.configServers.join(', ')
  return `The CA was restored. Applications keep their URL and token once a config server runs at one of its addresses (${addresses}).`
}

/**
 * Refuses to restore at an address of the old cluster while that cluster still has a quorum, or while a cluster that has
 * replaced it runs. Their servers would find the new cluster at that address and permanently stop serving, although
 * they are healthy. Returns the newest successor that runs, which a forced restore must supersede whatever its clock says.
 */
async function checkOldCluster(
  cluster: ClusterId,
  { addresses }: BackupManifest,
  address: string,
  isForced: boolean,
): Promise<ClusterId | undefined> {
  const { configServers, replicas } = addresses
  const { up, successors, silent } = await surveyCluster(cluster, configServers, replicas)
  if (isForced) return newestOf(cluster, successors)
  if (successors.length > 0)
    throw new ExitError(
      EXIT.conditionNotMet,
      `the backed-up cluster has already been restored or recovered, and runs at ${successors.map(({ address }) => address).join(', ')}. A restore at this address would replace that cluster. ` +
        'To add this host to it, use "coppice join". To replace it, stop its servers first or add --force',
    )
  if (2 * up.length > configServers.length)
    throw new ExitError(
      EXIT.conditionNotMet,
      `most config servers of the backed-up cluster still answer (${up.join(', ')}), and a restore at this address would fence those servers off, so that they stop serving. ` +
        'To replace one host, use "coppice join". To replace the cluster, stop its servers first or add --force',
    )
  const others = silent.filter((each) => each !== address)
  if (others.length > 0) note(describeSilence(others))
  return undefined
}
