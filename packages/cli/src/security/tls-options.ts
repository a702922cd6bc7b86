// The options with which servers suit the TLS of existing clients and proxies.
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Machine } from '@coppice/server/internal/host'
import type { Command } from 'commander'
import type { Settings } from '../base/settings.js'

/** Parses an option that takes a list and may be repeated. */
export function namesOption(text: string, before: readonly string[] = []): string[] {
  return [...before, ...text.split(',').map((name) => name.trim())]
}

export function addTlsOptions(command: Command): Command {
  return command
    .option(
      '--tls-san <name,…>',
      "more host names or IP addresses for the servers' certificates, such as a proxy's",
      namesOption,
    )
    .option('--tls-min-version <version>', 'the oldest TLS that clients may use: 1.2 or 1.3 (default: 1.3)')
}

/** Throws a usage error for settings that would fail only after the host has been set up. */
export async function checkTlsSettings({ tlsSan, holdVersion }: Settings, command: Command): Promise<void> {
  if (holdVersion !== undefined && command.opts()['tlsMinVersion'] === '1.2')
    throw new ExitError(
      EXIT.usage,
      `--tls-min-version is stored in a form that release ${holdVersion} cannot read: set COPPICE_TLS_MIN_VERSION=1.2 instead`,
    )
  if (tlsSan !== undefined) await (await import('@coppice/server/internal/security')).checkTlsSan(tlsSan)
}

/** Stores the flag --tls-min-version in the host's description. A value from the environment is read at every start. */
export function withTlsVersion(host: Machine, command: Command): Machine {
  const { tlsMinVersion } = command.opts<{ tlsMinVersion?: string }>()
  const stored = tlsMinVersion === '1.2' ? '1.2' : undefined
  return tlsMinVersion === undefined || stored === host.tlsMinVersion ? host : { ...host, tlsMinVersion: stored }
}
