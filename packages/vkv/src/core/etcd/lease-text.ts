// Shows the IDs of etcd leases as etcdctl does, so that they can be pasted into its commands.

export function leaseText(id: bigint): string {
  return id < 0n ? `-${(-id).toString(16).padStart(15, '0')}` : id.toString(16).padStart(16, '0')
}

/** The ID of the lease that a session stands for. The store names such a session after the ID, in decimal. */
export function leaseOfSession(name: string): string | undefined {
  const id = /^etcd lease (-?\d{1,19})$/.exec(name)?.[1]
  return id === undefined ? undefined : leaseText(BigInt(id))
}
