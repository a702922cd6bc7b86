// A short comparison with etcd. The nightly shard `etcd` has the long one.
import { testAgainstEtcd } from '../../oracles/etcd/differential-tests.ts'

testAgainstEtcd(600)
