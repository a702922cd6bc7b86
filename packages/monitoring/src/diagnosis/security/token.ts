// The finding that is reported when the cluster refuses the inspecting client.
import type { Finding } from '../finding.ts'

/** `refusal`: the server's error message. */
export function notAdmitted(refusal: string): Finding {
  return {
    name: 'token',
    cause: `the cluster refuses this command: ${refusal}`,
    effect: 'Nothing else can be checked from here',
    next:
      'Provide a valid token in COPPICE_TOKEN or with --token-file. On a host of the cluster, "coppice token ls" lists the tokens, ' +
      '"coppice token create NAME --scope metrics" creates one, and --data DIR works without a token',
  }
}
