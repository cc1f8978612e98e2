package sim

// lostGrants returns how many leases r may have left to expire before it requested another, because
// it never received their grants. The store cannot tell such a lease from a crash, so each may count
// towards --pause-after in addition to r's own result.
func (r *run) lostGrants() (n int) {
	for i := 1; i < len(r.acquireTimes); i++ {
		unused := span{r.acquireTimes[i-1], r.acquireTimes[i]}
		if r.faultedDuring(unused) && unused.length()+r.w.setForward(unused) >= r.TTL-r.w.tolerance() {
			n++
		}
	}
	return n
}
