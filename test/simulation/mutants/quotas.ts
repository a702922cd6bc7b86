// Mutants of the quotas of prefixes.
import { mutant, type Mutant } from './mutant.js'

const ADMISSION = 'replica/dist/core/parts/writes/operations.js'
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
  ofQuotas('a loaded snapshot has no quotas', 'vkv/dist/core/kv-state.js', 'store.quotas.loaded();', ''),
]
