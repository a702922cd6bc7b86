// Runs the preflight checks of the real kubeadm against an external etcd.
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { findTool } from './tools.ts'

export const kubeadm = findTool('kubeadm')

/**
 * Returns kubeadm's log. The checks of the host itself fail here, so all failures are turned into warnings. kubeadm gets
 * no container runtime and no programs, and pulls nothing.
 */
export async function preflightOf(external: object): Promise<string> {
  const dir = mkdtempSync(join(tmpdir(), 'kubeadm-'))
  const apiVersion = 'kubeadm.k8s.io/v1beta4'
  const nodeRegistration = { name: 'localhost', criSocket: `unix://${dir}/none.sock`, imagePullPolicy: 'Never' }
  const documents = [
    { apiVersion, kind: 'InitConfiguration', localAPIEndpoint: { advertiseAddress: '192.0.2.1' }, nodeRegistration },
    { apiVersion, kind: 'ClusterConfiguration', kubernetesVersion: 'v1.34.0', etcd: { external } },
  ]
  const config = join(dir, 'kubeadm.yaml')
  writeFileSync(config, documents.map((each) => JSON.stringify(each)).join('\n---\n'))
  const args = ['init', 'phase', 'preflight', '--config', config, '--dry-run', '--ignore-preflight-errors=all', '-v=1']
  try {
    return (await promisify(execFile)(kubeadm!, args, { env: { PATH: dir, KUBEADM_INIT_DRYRUN_DIR: dir } })).stderr
  } finally {
    rmSync(dir, { recursive: true })
  }
}
