// The long comparison with etcd.
import { testAgainstEtcd } from '../../oracles/etcd/differential-tests.ts'

testAgainstEtcd(3_000)
