#!/bin/sh
# in:  ALLOCATIONS (host-local's directory), BRIDGE, GATEWAYS (addresses to remove from the bridge, one per line)
# out: nothing
#
# Kills the sandbox of each pod that has an address in ALLOCATIONS. The kubelet then stops the pod's containers gracefully and starts
# them in a new sandbox, with the same volumes. Each allocation is a file that begins with the ID of its sandbox, and every container
# runtime names the sandbox's cgroup after that ID.

sandboxes=$(for file in "$ALLOCATIONS"/*; do printf '%s\n' "$(first_line "$file")"; done | grep -x -E '[0-9a-f]{64}' || true)
if [ -n "$sandboxes" ]; then
    { grep -l -s -F -e "$sandboxes" /proc/[0-9]*/cgroup || true; } | while IFS=/ read -r _ _ pid _; do
        kill -KILL "$pid" 2>/dev/null || true
    done
fi

# Last, because a stale address is what makes a later run repeat this script. Deleting an address can delete others with it.
while IFS= read -r gateway; do
    [ -n "$gateway" ] || continue
    case $(ip -o addr show dev "$BRIDGE") in *" $gateway "*) ip addr del "$gateway" dev "$BRIDGE" ;; esac
done <<END
$GATEWAYS
END
