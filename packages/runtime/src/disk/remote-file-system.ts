// Detects a directory on a network file system. The locks of this host's kernel do not keep out processes on other
// hosts.
import { statfs } from 'node:fs/promises'

/** Linux's numbers of file systems, from <linux/magic.h> and the file systems' own sources. */
const REMOTE = new Map([
  [0x6969, 'NFS'],
  [0x517b, 'SMB'],
  [0xff534d42, 'CIFS'],
  [0xfe534d42, 'SMB2'],
  [0x00c36400, 'Ceph'],
  [0x5346414f, 'AFS'],
  [0x6b414653, 'AFS'],
  [0x73757245, 'Coda'],
  [0x0bd00bd0, 'Lustre'],
  [0x01161970, 'GFS2'],
  [0x7461636f, 'OCFS2'],
  [0x47504653, 'GPFS'],
])

/** The name of the network file system that holds `dir`, or undefined if the disk appears to be local. */
export async function remoteFileSystem(dir: string): Promise<string | undefined> {
  // The file system numbers are specific to Linux.
  if (process.platform !== 'linux') return undefined
  try {
    // Some platforms return the type as a signed number.
    return REMOTE.get((await statfs(dir)).type >>> 0)
  } catch {
    // Ignore the error here, because the code that actually uses the disk reports disk errors.
    return undefined
  }
}
