// Derives the options with which a printed command selects the same cluster as the command that prints it.
import { resolve } from 'node:path'
import { printedCommand, shellOption, shellWord } from '@coppice/server/internal/base'
import type { Actor } from './cluster-choice.ts'

export { printedCommand, shellOption, shellWord }

type Flags = { readonly [Name in 'config' | 'data' | 'tokenFile']?: string | undefined }

/**
 * The options repeat the flags, or else the environment, which may have been set for one command only. coppice.json and
 * the default directory still apply without an option. `--token` is omitted because it is a secret.
 */
export function clusterOptionsOf(flags: Flags, env: NodeJS.ProcessEnv, actor: Actor): string {
  const ofEnv = {
    // A command of a host ignores the addresses in the environment.
    config: actor === 'host' ? undefined : env['COPPICE_CONFIG']?.trim() || env['COPPICE_URL']?.trim(),
    data: env['COPPICE_DATA'],
  }
  const { config, data } = (flags.config ?? flags.data) === undefined ? ofEnv : flags
  const tokenFile = flags.tokenFile === '-' ? undefined : flags.tokenFile
  const given = { '--config': config, '--data': data && resolve(data), '--token-file': tokenFile && resolve(tokenFile) }
  return Object.entries(given)
    .flatMap(([flag, value]) => (value ? [shellOption(flag, value)] : []))
    .join(' ')
}
