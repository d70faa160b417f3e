package addrlist

import (
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestPathsOfSecretsAreKeptOnRequest(t *testing.T) {
	for _, addr := range []string{
		"web1:7946",
		"exec:list --token-file /etc/serf/cloud.token --region eu",
		"exec:list --token-file $CREDENTIALS_DIRECTORY/token --zone eu-west-1a --port 7946",
		"exec:list --token-file token.pem",
		"exec:list --token-file cloud-token --key-file secrets/prod2024.key",
		"exec:list --credentials-file=/no/such/file --password-path  ~/.password",
		`exec:list --token-file C:\serf\token`,
		"exec:env AWS_SHARED_CREDENTIALS_FILE=/etc/serf/aws discover -q addrs provider=aws tag_key=role tag_value=web",
		"exec:env AWS_SHARED_CREDENTIALS_FILE=/etc/serf/aws aws ec2 describe-instances --query Reservations[].Instances[].PrivateIpAddress",
		"exec:env GOOGLE_APPLICATION_CREDENTIALS=/etc/serf/Key.json /opt/secret/list",
		`exec:list --tokenFile "/etc/my cloud/token" '--secrets-dir' /run/secrets`,
		`exec:sh -c "list --token-file cloud.token https://10.0.0.1:8500/hosts?role=web"`,
	} {
		testutil.Want(t, addr, RedactExceptPaths(addr), addr)
	}
}

func TestCommandWithASecretIsRedactedAsInTheLog(t *testing.T) {
	addrs := []string{
		"provider=aws token_file=/etc/token",
		"exec:list --token swordfish --token-file /etc/token",
		"exec:curl https://example.com/?token_file=/etc/token&secret=swordfish",
		"exec:env TOKEN_FILE=/etc/t PGPASS=swordfish list",
		"exec:list --token-file hunter2",
		"exec:list --token-file --password swordfish",
		"exec:list --token-file https://u:swordfish@example.com/token",
		"exec:list --credentials-file=/JalrXUtnFEMI/K7MDENG/bPxRfiCY",
		`exec:list --credentials-file '{"key": "swordfish"}'`,
		"exec:list --password /tmp/Xy9hunter2",
		"exec:list --password swordfish.key",
		"exec:list --password secret.go",
	}
	for _, rest := range []string{
		"--password swordfish", "'--password' swordfish", "--password\tswordfish", "--key swordfish", "--pwd=swordfish",
		`-H "Authorization: Bearer swordfish"`, "-u bob:swordfish", "--user bob:swordfish", "-p swordfish", "-pswordfish",
		"postgres://u:swordfish@db/x", "hunter2", "-x hunter2", "s3cr3t!", "12345678", "wJalrXUtnFEMI/K7MDENG",
		"https://example.com/hook/0b7e4c1a-93d2-4f6e-8a15-c2d94e7b3f60", "https://example.com/?sig=d41d8cd98f00b204",
	} {
		addrs = append(addrs, "exec:list --token-file /etc/token "+rest)
	}
	for _, addr := range addrs {
		got := RedactExceptPaths(addr)
		testutil.Want(t, addr, got, Redact(addr))
		testutil.Want(t, addr+" is truncated", strings.HasSuffix(got, "..."), true)
	}
}

func TestSecretWhoseNameHasASlashIsRedacted(t *testing.T) {
	named := []string{
		"/password=swordfish", "/Password:swordfish", `"/password"=swordfish`, `"/password:swordfish"`,
		"-Password:swordfish", "/token=ab12-swordfish", "https://h/api/token=swordfish",
		"https://h/api/token?value=swordfish", "-Dapp/secret=swordfish", "--app/secret swordfish",
	}
	for _, argument := range named {
		addr := "exec:list.exe " + argument + " web"
		testutil.Want(t, addr, RedactExceptPaths(addr), Redact(addr))
		testutil.Want(t, addr+" shows the secret", strings.Contains(Redact(addr), "swordfish"), false)
	}
	doubtful := []string{"/password swordfish", "/pwd=swordfish", "/pass:swordfish", "https://h/api/key=swordfish"}
	for _, argument := range append(named, doubtful...) {
		addr := "exec:list.exe /token-file=token.txt " + argument
		testutil.Want(t, addr, RedactExceptPaths(addr), "exec:list.exe /token-file=...")
	}
}

func TestPathWhoseNameHasASlashIsKept(t *testing.T) {
	for _, addr := range []string{
		`exec:list.exe /token-file=C:\serf\token /region=eu`,
		`exec:list.exe /TokenFile:C:\serf\token /region:eu`,
		"exec:list --token-file /token --region eu",
		"exec:docker run -v /secrets:/run/secrets list",
		"exec:curl https://example.com/?token_file=/etc/token&tag_key=role",
		"exec:list --token-file /etc/token https://auth.example.com/hosts?role=web",
	} {
		testutil.Want(t, addr, RedactExceptPaths(addr), addr)
	}
}

// Programs for .NET name a setting with its section, as in --Vault:Token.
func TestSecretWhoseNameHasAColonIsRedacted(t *testing.T) {
	for _, argument := range []string{
		"--Vault:Token swordfish", "--Vault:Token=swordfish", "-db:password swordfish",
		`"--App:Auth:Secret" swordfish`, "--password:swordfish",
	} {
		for _, start := range []string{"exec:list ", "exec:list --token-file /etc/token "} {
			addr := start + argument
			for _, got := range []string{Redact(addr), RedactExceptPaths(addr)} {
				testutil.Want(t, got+" shows the secret", strings.Contains(got, "swordfish"), false)
			}
		}
	}
}

func TestPathThatResemblesAFlagOfWindowsIsKept(t *testing.T) {
	for _, addr := range []string{
		"exec:list --Secrets:Path=/etc/secrets",
		"exec:list --Vault:TokenFile /etc/token --Vault:Role web",
		"exec:list --token-file /etc/token --mount /secret --root=/users",
	} {
		testutil.Want(t, addr, RedactExceptPaths(addr), addr)
	}
}

// The limit is twice what the race detector needs, which discards buffers of regexp at random.
func TestHugeNameCountsAsASecret(t *testing.T) {
	const start = "exec:x --token-file "
	command := start + "/x " + strings.Repeat("'-A:b", 8<<10)
	testutil.CheckMemoryLimit(t, len(command), 2048*len(command), func() {
		if got := RedactExceptPaths(command); got != start+"..." {
			t.Fatalf("got %.40q in %d bytes, want it truncated", got, len(got))
		}
	})
}

// Skipping the quotes again for each colon would take many minutes.
func TestQuotesBeforeANameAreSkippedOnlyOnce(t *testing.T) {
	command := "exec:x " + strings.Repeat("'", 2<<20) + strings.Repeat("'-a:b", 200_000)
	redacted := make(chan string, 1)
	go func() { redacted <- Redact(command) }()
	select {
	case got := <-redacted:
		testutil.Want(t, "length", len(got), len(command))
	case <-testutil.HangContext(t).Done():
		t.Fatal("the search has not ended")
	}
}
