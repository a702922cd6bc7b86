// Reads settings.json, in which a host stores the flags of its earlier starts.
import { join } from 'node:path'
import { readStateFile } from '@coppice/server/internal/base'
import { HOST_SETTINGS_FILE } from '@coppice/server/internal/host'
import * as z from 'zod'
import { unitAdvice } from '../base/options.ts'
import type { SettingFlags } from './flags.ts'
import { serverSettingsSchema } from './table.ts'

/** The settings of later releases are ignored and kept. */
const fileSchema = z
  .record(z.string(), z.union([z.string(), z.boolean()]))
  .transform(withUnit)
  .superRefine((flags, context) => {
    for (const { path, message } of serverSettingsSchema.safeParse(flags).error?.issues ?? [])
      context.addIssue({ code: 'custom', path, message })
  })

export function readFlags(dataDir: string): SettingFlags {
  return readStateFile(join(dataDir, HOST_SETTINGS_FILE), fileSchema) ?? {}
}

/** Releases up to 0.10.0 stored the interval as it was typed, and a bare number meant milliseconds. */
function withUnit(flags: Record<string, string | boolean>): Record<string, string | boolean> {
  const { backupEvery } = flags
  const isBare = typeof backupEvery === 'string' && unitAdvice(backupEvery) !== undefined
  return isBare ? { ...flags, backupEvery: `${backupEvery.trim()}ms` } : flags
}
