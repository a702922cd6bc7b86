// What is wrong with a backup is told with the name of its file.
import { PIPE } from '@coppice/server/internal/backup'
import { CliError, EXIT } from '@coppice/server/internal/base'

export async function naming<T>(path: string, work: Promise<T>): Promise<T> {
  const { BackupError } = await import('@coppice/replica/server')
  try {
    return await work
  } catch (error) {
    if (!(error instanceof BackupError)) throw error
    throw new CliError(EXIT.conditionNotMet, `${path === PIPE ? 'stdin' : path} ${error.message}`)
  }
}
