// A sample of the damage oracle, whose combinations share one fixture. The nightly tier runs many more.
import { testDamage } from '../../oracles/damage/tests.ts'

testDamage(['values flip replay each', 'values delete running etcdDelete', 'lost truncate stopped get'], 1)
