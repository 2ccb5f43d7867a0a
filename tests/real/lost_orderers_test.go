package real

import "slices"

// loseTwoOrderers deletes the PVCs of two of three orderers, and then runs only the repairs that `doctor` prints.
func loseTwoOrderers(r *run) {
	lost := []string{r.voter(1), r.voter(2)}
	first, second := r.pod(lost[0]), r.pod(lost[1])
	claims := slices.Concat(first.Claims, second.Claims)
	r.kubectl(slices.Concat([]string{"delete", "pvc", "--wait=false"}, claims)...)
	r.kubectl("delete", "pod", first.Name, second.Name)
	r.kubectl(slices.Concat([]string{"delete", "pvc", "--ignore-not-found"}, claims)...)

	for _, node := range lost {
		r.expectFailure(r.doctor(), node+" has no volume", "kubectl chain repair "+node)
	}
	r.followDoctor()
}
