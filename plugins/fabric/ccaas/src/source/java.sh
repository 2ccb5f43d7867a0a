# shellcheck shell=sh
# Builds a Gradle or Maven project into ../lib/chaincode.jar, beside the dependencies that the JAR does not contain.
lib=${PWD%/*}/lib
rm -rf "$lib"
mkdir "$lib"
# Java takes the home folder from /etc/passwd, which may lack the pod's user.
export GRADLE_USER_HOME="$HOME/.gradle" MAVEN_USER_HOME="$HOME/.m2"
export GRADLE_OPTS="-Duser.home=$HOME ${GRADLE_OPTS:-}" MAVEN_OPTS="-Duser.home=$HOME ${MAVEN_OPTS:-}"
# The official image sets this variable to a folder, and Maven's wrapper reads it as arguments.
unset MAVEN_CONFIG

# Sets `tool` to the project's wrapper $1 if it can download its version, and otherwise to the image's program $2.
choose_tool() {
	tool=$2
	[ -f "$1" ] || return 0
	chmod +x "$1"
	if "./$1" --version >/dev/null 2>&1; then
		tool=./$1
	else
		echo "cannot run $1, so the build uses the $2 of the image"
	fi
}

has_shim() {
	jar tf "$1" | grep -q '^org/hyperledger/fabric/shim/Chaincode\.class'
}

if [ -f build.gradle ] || [ -f build.gradle.kts ]; then
	choose_tool gradlew gradle
	cat >"$HOME/libraries.gradle" <<-'END'
		rootProject {
		    afterEvaluate { project ->
		        def shaded = project.tasks.findByName('shadowJar')
		        project.tasks.register('copyChaincode', Copy) {
		            into new File(project.rootDir.parentFile, 'lib')
		            duplicatesStrategy = DuplicatesStrategy.FAIL
		            from(shaded ?: project.tasks.getByName('jar')) { rename '.+', 'chaincode.jar' }
		            if (!shaded) { from project.configurations.runtimeClasspath }
		        }
		    }
		}
	END
	"$tool" --no-daemon --quiet --warning-mode none --init-script "$HOME/libraries.gradle" :copyChaincode
else
	choose_tool mvnw mvn
	maven() { "$tool" --batch-mode --quiet -Dmaven.test.skip=true "$@"; }
	maven package
	# A shaded JAR is larger than the other JARs of the build.
	# shellcheck disable=SC2012 # BusyBox has no `find -printf`
	built=$(ls -S target/*.jar 2>/dev/null | sed '/-sources\.jar$/d; /-javadoc\.jar$/d' | head -n 1)
	if [ -z "$built" ]; then
		echo "Maven built no JAR in target/; set the source to the module that contains the chaincode"
		exit 1
	fi
	cp "$built" "$lib/chaincode.jar"
	has_shim "$built" ||
		maven org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies -DincludeScope=runtime "-DoutputDirectory=$lib"
fi

if ! javac -nowarn -proc:none -cp "$lib/*" -d ../launcher "${0%/*}/StartServer.java" >"$HOME/javac.log" 2>&1; then
	echo "the chaincode must depend on fabric-chaincode-shim, in a version that can run as a server, such as 2.5"
	cat "$HOME/javac.log"
	exit 1
fi
