// Provides the cluster for all suites: the one that COPPICE_URL names, or else an embedded one in the test runner.
import { startEmbedded } from '@coppice/embedded'

export async function setup(): Promise<(() => Promise<void>) | undefined> {
  if (process.env['COPPICE_URL'] !== undefined) return undefined
  const cluster = await startEmbedded({ listen: true })
  process.env['COPPICE_URL'] = cluster.url
  return () => cluster.close()
}
