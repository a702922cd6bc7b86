// Gives the config server of a restored or recovered host what it needs to issue certificates.
import type { BackupManifest } from '@coppice/protocol'
import type { Machine } from '../../host/machine-file.ts'
import { writeAuthority } from '../../security/authority/ca/authority-files.ts'
import { readClientTrust, storeClientTrust } from '../../security/authority/settings/client-trust.ts'
import { readNames, storeNames } from '../../security/authority/settings/names.ts'

/** Stores the CA of a backup, if there is one, and the settings of certificates that only the host's replica knows. */
export function storeConfigTrust(
  { configDir, replicaDir }: { readonly configDir: string; readonly replicaDir: string },
  { configServer, replica }: Machine,
  ca: BackupManifest['authority'],
): void {
  storeNames(configDir, readNames(replicaDir))
  storeClientTrust(configDir, readClientTrust(replicaDir))
  if (ca === undefined) return
  // This host's servers must be able to renew their certificates, even if the old cluster had excluded the same ids.
  writeAuthority(configDir, { ...ca, leftOut: ca.leftOut.filter((id) => id !== configServer.id && id !== replica.id) })
}
