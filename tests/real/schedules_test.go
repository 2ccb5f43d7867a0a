package real

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"chain.dev/real/client"
)

// The example key pair of the age specification.
const (
	agePublicKey  = "age14psj54ak3fq42hfvatn6hmzv7tch54snhfm0f78swgsxkfflfg8swl55qv"
	agePrivateKey = "AGE-SECRET-KEY-1KLHQNM0Q3NAF3F7UQH36WCQHWY7D070A5HJ3NXJ5HVK9N5N4URESTAKSRJ"
)

const (
	scheduleName = "task"
	cronJobName  = chainName + "-" + scheduleName
)

var (
	scheduledBackup  = scenario{name: "scheduled-backup", steps: backUpOnSchedule}
	scheduledRenewal = scenario{
		name: "scheduled-renewal", steps: renewOnSchedule, seamless: true,
		initial: &settings{certificateValidity: 24 * time.Hour},
	}
)

func backUpOnSchedule(r *run) {
	r.startS3()
	key := filepath.Join(r.t.TempDir(), "key.txt")
	r.check(os.WriteFile(key, []byte(agePrivateKey), 0o600))
	savedURL := regexp.MustCompile(`s3://\S+`)

	// The manual run comes first, so that the scheduled run has a backup to delete.
	task := object{"url": "s3://backups/real", "secret": "s3", "recipients": []string{agePublicKey}, "keep": 1}
	r.setSchedule(time.Now().Add(12*time.Hour), "backup", task)
	older := savedURL.FindString(r.runScheduleNow())
	r.must("backup", "verify", older, "-i", key)
	began, output := r.runOnSchedule("backup", task)
	newer := savedURL.FindString(output)
	r.expectFailure(r.try("backup", "verify", older, "-i", key), "only one backup is kept", "does not exist")

	r.purgeAndRestore(began, newer, "-i", key)
	r.kubectl("get", "cronjob", cronJobName)
	r.apply(func(s *settings) { s.schedules = nil })
}

func renewOnSchedule(r *run) {
	expiry := r.fabric().Expiry
	r.settings.certificateValidity = 10 * 24 * time.Hour
	r.expectReplaced(false, func() { r.runOnSchedule("renew", object{"daysBefore": 5}) })
	r.check(r.fabric().LoadIdentity(interrupted))
	if !r.fabric().Expiry.After(expiry) {
		r.errorf("the user's certificate still expires at %s", expiry)
	}
	if output := r.runScheduleNow(); !strings.Contains(output, "no certificates to renew") {
		r.errorf("a second run renewed certificates that are not due: %s", output)
	}
	r.apply(func(s *settings) { s.schedules = nil })
}

// setSchedule gives the chain one schedule, which runs in the minute of `when`.
func (r *run) setSchedule(when time.Time, task string, options object) {
	r.apply(func(s *settings) { s.schedules = object{scheduleName: schedule(when, task, options)} })
}

func schedule(when time.Time, task string, options object) object {
	return object{
		"cron": when.UTC().Format("4 15 2 1 *"), task: options,
		"image":     image("localhost/kubectl-chain:test"),
		"resources": object{"requests": object{"cpu": "10m"}},
	}
}

// runOnSchedule lets Kubernetes start the task. It returns the scheduled time and the log of the run.
func (r *run) runOnSchedule(task string, options object) (time.Time, string) {
	when := time.Now().Add(90 * time.Second).Truncate(time.Minute)
	r.setSchedule(when, task, options)
	r.sleep(time.Until(when))
	output := r.awaitJob(fmt.Sprintf("%s-%d", cronJobName, when.Unix()/60))
	r.await(func() error {
		o := r.try("status", chainName, "-o", "jsonpath={.schedules[0].lastSuccess}")
		if last, _ := time.Parse(time.RFC3339, strings.TrimSpace(o.output)); last.Before(when) {
			return fmt.Errorf("the successful run is not shown: %s", o)
		}
		return nil
	})
	return when, output
}

func (r *run) runScheduleNow() string {
	name := "manual-" + strings.ToLower(rand.Text()[:4])
	r.kubectl("create", "job", name, "--from=cronjob/"+cronJobName)
	return r.awaitJob(name)
}

// awaitJob returns the log of a Job. The first attempt of the Job must succeed.
func (r *run) awaitJob(name string) string {
	var job struct {
		Status struct{ Succeeded, Failed int }
	}
	err := client.Eventually(interrupted, 4*timeout, 3*time.Second, func() error {
		output, _ := r.cluster.Command(interrupted, "kubectl", "get", "job", name, "-o", "json").Output()
		if json.Unmarshal(output, &job) != nil || job.Status.Succeeded+job.Status.Failed == 0 {
			return fmt.Errorf("job %s has not ended", name)
		}
		return nil
	})
	logs := r.exec(interrupted, "kubectl", "logs", "-l", "job-name="+name, "--tail=-1")
	r.check(err)
	if job.Status.Failed > 0 {
		r.check(fmt.Errorf("job %s failed: %s", name, logs))
	}
	return logs.output
}

// startS3 runs SeaweedFS with the bucket `backups`. Pods get its settings from the Secret `s3`, and commands from the environment.
func (r *run) startS3() {
	password := rand.Text()
	r.kubectl("create", "secret", "generic", "s3", "--from-literal=AWS_ENDPOINT_URL=http://storage:8333",
		"--from-literal=AWS_ACCESS_KEY_ID=test", "--from-literal=AWS_SECRET_ACCESS_KEY="+password,
		"--from-literal=AWS_EC2_METADATA_DISABLED=true")
	r.kubectl("run", "storage", "--image", image("chrislusf/seaweedfs:4.18"), "--port=8333", "--expose",
		"--env=AWS_ACCESS_KEY_ID=test", "--env=AWS_SECRET_ACCESS_KEY="+password, "--command", "--",
		"weed", "server", "-s3", "-dir=/tmp", "-ip=127.0.0.1", "-s3.ip.bind=0.0.0.0", "-master.telemetry=false", "-volume.max=32")
	r.t.Cleanup(func() {
		r.exec(context.Background(), "kubectl", "delete", "pod/storage", "service/storage", "secret/s3", "--now")
	})
	r.kubectl("wait", "pod/storage", "--for=condition=Ready", timeoutFlag())
	r.await(func() error {
		const script = "nc 127.0.0.1 8333 </dev/null && echo s3.bucket.create -name backups | weed shell -master=127.0.0.1:9333"
		return r.cluster.Command(interrupted, "kubectl", "exec", "storage", "--", "sh", "-c", script).Run()
	})

	forward := r.cluster.Command(r.t.Context(), "kubectl", "port-forward", "pod/storage", ":8333", "--address=127.0.0.1")
	output, err := forward.StdoutPipe()
	r.check(err)
	r.check(forward.Start())
	r.t.Cleanup(func() { _ = forward.Wait() })
	var address string
	_, err = fmt.Fscanf(output, "Forwarding from %s", &address)
	r.check(err)
	r.t.Setenv("AWS_ENDPOINT_URL_S3", "http://"+address)
	r.t.Setenv("AWS_ACCESS_KEY_ID", "test")
	r.t.Setenv("AWS_SECRET_ACCESS_KEY", password)
	r.t.Setenv("AWS_SESSION_TOKEN", "")
	r.t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
}
