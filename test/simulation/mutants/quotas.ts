// Mutants of the quotas of prefixes.
import { mutant, type Mutant } from './mutant.ts'

const ADMISSION = 'replica/src/core/parts/writes/operations.ts'
const ofQuotas = (name: string, file: string, find: string, replace: string): Mutant =>
  mutant(name, 'PROTOCOL 5 R4', 'quotas-are-filled', file, find, replace)

export const QUOTA_MUTANTS: readonly Mutant[] = [
  ofQuotas('admission ignores quotas', ADMISSION, 'state.quotaRefusal(buffer, start, end, asker)', 'undefined'),
  ofQuotas(
    'a quota refuses the rest of a message',
    ADMISSION,
    's.state.quotaRefusal(...op, asker) === overQuota',
    'true',
  ),
  ofQuotas('a loaded snapshot has no quotas', 'vkv/src/core/kv-state.ts', 'store.quotas.loaded()', ''),
]
