// The combinations of the damage oracle that a night runs: a fixed core, and a rotating share of the others.
import { firstNewSeed, rotatingShare } from '../../kit/seeds.mjs'
import { combinations } from '../../oracles/damage/oracle.mjs'
import { testDamage } from '../../oracles/damage/tests.ts'

const SHARES = 6
/** Every operation meets each kind of damage to values and to the history, and these files meet each kind of restart. */
const CORE = [
  'values flip killed each',
  'values truncate stopped each',
  'values delete replay each',
  'values flip running drawn',
  'rewritten flip running each',
  'rewritten truncate replay each',
  'rewritten delete killed each',
  'journal flip stopped each',
  'journal truncate killed each',
  'journal delete running each',
  'lost flip running each',
  'lost truncate killed each',
  'lost delete stopped each',
  'lost flip replay etcdCompare',
  'timeline flip stopped drawn',
  'timeline delete killed drawn',
  'log flip stopped drawn',
  'snapshot truncate killed drawn',
  'metadata delete running drawn',
]

/** Defines the tests of these kinds of files. */
export function testDamageOf(...files: string[]): void {
  const all = files.flatMap((file) => combinations(file))
  const core = CORE.filter((name) => files.includes(name.split(' ')[0]!))
  const others = all.filter((name) => !core.includes(name))
  testDamage([...core, ...rotatingShare(others, SHARES)], firstNewSeed())
}
