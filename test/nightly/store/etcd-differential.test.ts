// The long comparison with etcd.
import { testAgainstEtcd } from '../../oracles/etcd/differential-tests.js'

testAgainstEtcd(3_000)
