// Translates server settings into the options of `serveConfig` and `serveReplica`.
import type { ServeConfigOptions, ServeReplicaOptions } from '@coppice/server'
import { COMMAND_FILE } from '../base/command-file.ts'
import { readClientCa, storedClientCa } from './client-ca.ts'
import { BACKUP_EVERY_MS, BACKUP_KEEP, type ServerSettings } from './table.ts'

type Replica = Pick<ServeReplicaOptions, 'id' | 'dataDir' | 'logger'>

function commonOptionsOf({ bind, allowOrigin, tlsMinVersion, tlsSan, holdVersion }: ServerSettings) {
  return { bind, allowOrigins: allowOrigin, tlsMinVersion, tlsSan, holdVersion }
}

export function configOptionsOf(settings: ServerSettings): Partial<ServeConfigOptions> {
  return commonOptionsOf(settings)
}

export async function replicaOptionsOf(
  settings: ServerSettings,
  replica: Replica,
): Promise<Partial<ServeReplicaOptions>> {
  const { mergeables, backupTo } = settings
  return {
    ...commonOptionsOf(settings),
    zone: settings.zone,
    clockErrorMs: settings.clockError,
    historyBytes: settings.history,
    valueCacheBytes: settings.valueCache,
    etcdMetrics: settings.etcdMetrics,
    etcdVersion: settings.etcdVersion,
    etcdClientCa: settings.etcdClientCa === undefined ? undefined : await clientCaOf(settings.etcdClientCa, replica),
    etcdClientCertAuth: settings.etcdClientCertAuth,
    mergeables:
      mergeables === undefined
        ? undefined
        : await (await import('@coppice/server/internal/machines')).loadMergeables(mergeables),
    machine: settings.machine,
    machines: settings.machines,
    acceptedChanges: settings.acceptMachineChange,
    adoptGroups: settings.adoptGroups,
    backups:
      backupTo === undefined
        ? undefined
        : {
            dir: backupTo,
            everyMs: settings.backupEvery ?? BACKUP_EVERY_MS,
            keep: settings.backupKeep ?? BACKUP_KEEP,
            encryptTo: settings.backupEncryptTo,
            plaintextCaKey: settings.backupPlaintextCaKey ?? false,
            commandFile: COMMAND_FILE,
          },
  }
}

async function clientCaOf(file: string, { id, dataDir, logger }: Replica): Promise<string> {
  const stored = await storedClientCa(file, dataDir, id)
  if (stored === undefined) return readClientCa(file)
  logger?.warn(`--etcd-client-ca: ${file} does not exist, so the CAs of the last start stay in force`)
  return stored
}
