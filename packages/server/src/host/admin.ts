// The admin client of a host. It authenticates with the certificate of the host's replica.
import { join } from 'node:path'
import type { AdminClient } from '@coppice/clerk'
import { Credentials, secureDial } from '@coppice/runtime'
import type { Machine } from './machine-file.ts'

const TIMEOUT_MS = 10_000

export async function adminOf(dataDir: string, { configServers, replica }: Machine): Promise<AdminClient> {
  const { connectAdmin } = await import('@coppice/clerk')
  const credentials = Credentials.open(join(dataDir, replica.id))
  // The replica renews the certificate. Watching its files keeps this client's copy current.
  credentials?.onChange(() => undefined)
  return connectAdmin(
    configServers.map(({ address }) => address),
    { timeout: TIMEOUT_MS },
    credentials === undefined ? undefined : secureDial({ credentials }),
  )
}
