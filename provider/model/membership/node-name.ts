/**
 * A valid name for a Node and for k0s's per-node objects. The limit is 63 characters because the kubelet also uses the
 * name as a label value, and cannot register with a longer one (1.36.3, kubelet_node_status.go).
 */
export const NODE_NAME_PATTERN = /^(?=.{1,63}$)[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/;
