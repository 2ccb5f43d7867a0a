package real

import (
	"fmt"
	"strconv"
)

const volumeKiB = 5 << 20

// fillScript fills the volume at $1 to $2 percent. It refuses a file system larger than $3 KiB, which is not the PVC's own.
const fillScript = `folder=$1 percent=$2 limit=$3
set -- $(df -Pk "$folder" | tail -n 1)
[ "$2" -le "$limit" ] || { echo "the StorageClass does not enforce the size of a PVC"; exit 1; }
fallocate -l $(( (($3 + $4) * percent / 100 - $3 - 1024) * 1024 )) "$folder/filler-$percent" || exit 1
[ "$percent" -lt 100 ] || cat /dev/zero > "$folder/filler" || true`

func fullVolume(node string) scenario {
	steps := func(r *run) {
		r.fillVolume(node, 85)
		r.awaitFinding("warning", "volume-full", node)
		r.fillVolume(node, 100)
		// The node needs some blocks to run into the limit.
		r.sleep(6 * pauseAllowance)
		r.must(r.awaitFinding("error", "volume-full", node).command()...)
		r.awaitFinding("warning", "volume-resize-pending", "")
		r.followDoctor()
	}
	return scenario{name: "full-volume", steps: steps, initial: &settings{storage: object{"size": fmt.Sprintf("%dGi", volumeKiB>>20)}}}
}

func (r *run) fillVolume(node string, percent int) {
	r.runOnVolume(node, fillScript, strconv.Itoa(percent), strconv.Itoa(volumeKiB))
}

// runOnVolume runs a script in the node's pod. $1 is the path of the first PVC that a container mounts.
func (r *run) runOnVolume(node, script string, args ...string) {
	var pod struct {
		Spec struct {
			Volumes []struct {
				Name                  string
				PersistentVolumeClaim *struct{}
			}
			Containers []struct {
				Name         string
				VolumeMounts []struct{ Name, MountPath string }
			}
		}
	}
	name := r.pod(node).Name
	r.decode(&pod, "kubectl", "get", "pod", name)
	isClaim := map[string]bool{}
	for _, volume := range pod.Spec.Volumes {
		isClaim[volume.Name] = volume.PersistentVolumeClaim != nil
	}
	for _, container := range pod.Spec.Containers {
		for _, mount := range container.VolumeMounts {
			if isClaim[mount.Name] {
				r.kubectl(append([]string{"exec", name, "-c", container.Name, "--", "sh", "-c", script, "sh", mount.MountPath}, args...)...)
				return
			}
		}
	}
	r.check(fmt.Errorf("%s mounts no PVC", node))
}
