// The other side of a row. `servers` names the system whose servers' CPU time counts for it.

export const onRedis = (name, prepare) => ({ name, servers: 'redis', prepare })
export const onEtcd = (name, prepare) => ({ name, servers: 'etcd', prepare })
/** A simpler way to do similar work with Coppice itself, for what has no peer. */
export const onCoppice = (name, prepare) => ({ name, servers: 'coppice', prepare })
export const inProcess = (name, prepare) => ({ name, servers: undefined, prepare })
