# shellcheck shell=sh
# Builds a Gradle or Maven project into ../lib/chaincode.jar, beside the dependencies that the JAR does not contain.
lib=${PWD%/*}/lib
# Each module gets a folder with its JAR and its dependencies.
export CHAIN_MODULES="$HOME/modules"
rm -rf "$lib" "$CHAIN_MODULES"
mkdir "$CHAIN_MODULES"
# Java takes the home folder from /etc/passwd, which may lack the pod's user.
export GRADLE_USER_HOME="$HOME/.gradle" MAVEN_USER_HOME="$HOME/.m2"
export GRADLE_OPTS="-Duser.home=$HOME ${GRADLE_OPTS:-}" MAVEN_OPTS="-Duser.home=$HOME ${MAVEN_OPTS:-}"
# The official image sets this variable to a folder, and Maven's wrapper reads it as arguments.
unset MAVEN_CONFIG

# Start with the downloads of a running server of this chaincode, if there is one. See `share_downloads` in source.rs.
if [ -n "${CHAIN_DOWNLOADS:-}" ] && [ ! -d "$MAVEN_USER_HOME" ] && [ ! -d "$GRADLE_USER_HOME" ]; then
	# shellcheck disable=SC2016 # bash expands the argument
	timeout 60 bash -c 'cat <"/dev/tcp/${0%:*}/${0#*:}"' "$CHAIN_DOWNLOADS" 2>/dev/null | tar -xf - -C "$HOME" 2>/dev/null || :
	# The archive ends with this file, so the transfer is incomplete without it.
	[ -f "$HOME/complete" ] || rm -rf "$MAVEN_USER_HOME" "$GRADLE_USER_HOME"
fi

# Sets `tool` to the project's wrapper $1 if it can download its version, and otherwise to the image's program $2.
choose_tool() {
	tool=$2
	[ -f "$1" ] || return 0
	chmod +x "$1"
	if "./$1" --version >"$HOME/wrapper.log" 2>&1; then
		tool=./$1
	else
		echo "cannot run $1, so the build uses the $2 of the image:"
		grep -v '^[[:space:]]*at ' "$HOME/wrapper.log" | head -c 500
		echo
	fi
}

has_shim() {
	for archive in "$1"/fabric-chaincode-shim*.jar "$1/chaincode.jar"; do
		jar tf "$archive" 2>/dev/null | grep -q '^org/hyperledger/fabric/shim/Chaincode\.class' && return
	done
	return 1
}

# Copies the result of each Maven module.
collect() {
	(cd "${CHAIN_MODULE:-.}" && find . -name pom.xml ! -path '*/target/*') | while IFS= read -r pom; do
		target=${CHAIN_MODULE:-.}/${pom%/*}/target
		# Of the JARs of one module, the shaded JAR is the largest.
		# shellcheck disable=SC2012 # BusyBox has no `find -printf`
		built=$(ls -S "$target"/*.jar 2>/dev/null | sed '/-sources\.jar$/d; /-javadoc\.jar$/d' | head -n 1)
		[ -n "$built" ] || continue
		result=$CHAIN_MODULES/:$(printf %s "${pom#./}" | sed 's|/*pom\.xml$||' | tr / :)
		mkdir -p "$result"
		cp "$built" "$result/chaincode.jar"
		has_shim "$result" || [ ! -d "$target/dependency" ] || cp "$target"/dependency/*.jar "$result" 2>/dev/null || :
	done
}

# Prints the names of the built modules that have the shim. If the root module `:` has the shim, prints only that name.
candidates() {
	for result in "$CHAIN_MODULES"/*; do
		has_shim "$result" || continue
		echo "${result##*/}"
		[ "${result##*/}" != : ] || return 0
	done
}

# Prints a hint if the Java version of the image $1 may have caused the errors in the file $2.
explain() {
	key=services.chaincode.images.$1
	java=$(java -version 2>&1 | sed -n 's/.* version "\([0-9]*\).*/\1/p')
	wrapper=$(sed -n 's/^distributionUrl.*gradle-\([0-9]*\.[0-9]*\).*/\1/p' gradle/wrapper/gradle-wrapper.properties 2>/dev/null || :)
	wanted=$(sed -n 's/.*languageVersion=\([0-9]*\).*/\1/p' "$2" | head -n 1)
	case $1:$wrapper in
	gradle:7.[3-6] | gradle:8.[0-4]) older=${wrapper%.*}-jdk17 ;;
	gradle:7.*) older=7-jdk11 ;;
	gradle:[1-6].*) older=6-jdk11 ;;
	*) older= ;;
	esac
	if [ -n "$wanted" ]; then
		echo "the project requires Java $wanted, but the image has Java $java; set $key to gradle:jdk$wanted"
	elif [ -n "$older" ] && [ "${java:-0}" -gt "${older#*jdk}" ]; then
		echo "Gradle $wrapper of the project's wrapper is too old for Java $java; upgrade the wrapper to 8.5 or later, or set $key to gradle:$older"
	elif grep -Eqi 'class file (major )?version|toolchain|Java installation|(source|target) release|release version|JCTree' "$2"; then
		echo "the project may need another version than Java $java; set $key to an image with that version"
	fi
}

# Runs the build tool. A hint precedes the errors, because the termination message has only the start of the output.
run_tool() {
	status=0
	"$tool" "$@" >"$HOME/tool.log" 2>&1 || status=$?
	[ "$status" -eq 0 ] || explain "$kind" "$HOME/tool.log"
	cat "$HOME/tool.log"
	return "$status"
}

# In a project with several modules, .chain-java names the module to build.
kind=maven top='' module=''
for file in build.gradle build.gradle.kts settings.gradle settings.gradle.kts; do
	[ ! -f "$file" ] || kind=gradle
done
[ ! -f .chain-java ] || { read -r _ && IFS= read -r top && IFS= read -r module && read -r kind; } <.chain-java
export CHAIN_MODULE="${module:+$PWD/$module}"
cd "./$top" || exit

if [ "$kind" = gradle ]; then
	choose_tool gradlew gradle
	cat >"$HOME/libraries.gradle" <<-'END'
		def named = System.getenv('CHAIN_MODULE')
		allprojects {
		    afterEvaluate { project ->
		        def isOther = named && project.projectDir.canonicalFile != new File(named).canonicalFile
		        if (isOther || !project.plugins.hasPlugin('java')) {
		            project.tasks.register('copyChaincode')
		            return
		        }
		        def shaded = project.tasks.findByName('shadowJar')
		        project.tasks.register('copyChaincode', Copy) {
		            into new File(System.getenv('CHAIN_MODULES'), project.path)
		            from(shaded ?: project.tasks.getByName('jar')) { rename '.+', 'chaincode.jar' }
		            if (!shaded) { from project.configurations.runtimeClasspath }
		        }
		    }
		}
	END
	run_tool --no-daemon --quiet --warning-mode none --init-script "$HOME/libraries.gradle" copyChaincode
else
	choose_tool mvnw mvn
	# Without -U, Maven does not retry a failed download for a day.
	set -- --batch-mode --quiet -U -Dmaven.test.skip=true package
	[ "$module" = "$top" ] || set -- --projects "$(printf %s "$top" | sed 's|[^/]*/|../|g')${module%/}" --also-make "$@"
	run_tool "$@"
	collect
	if [ -z "$(candidates)" ]; then
		run_tool "$@" org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies -DincludeScope=runtime
		collect
	fi
fi

found=$(candidates)
if [ -z "$found" ]; then
	echo "the build made no JAR${module:+ in $module} that depends on fabric-chaincode-shim at run time; the scopes provided and compileOnly are not enough"
	exit 1
elif [ ! -d "$CHAIN_MODULES/$found" ]; then
	echo "several modules use fabric-chaincode-shim; set the chaincode's source to the folder of one module:"
	echo "$found" | cut -c 2- | tr : /
	exit 1
fi
mv "$CHAIN_MODULES/$found" "$lib"
if ! javac -nowarn -proc:none -Xmaxerrs 1 -cp "$lib/*" -d "${lib%/*}/launcher" "${0%/*}/StartServer.java"; then
	echo "the chaincode needs a version of fabric-chaincode-shim that can run as a server, such as 2.5"
	exit 1
fi
if [ -n "${CHAIN_DOWNLOADS:-}" ]; then
	cd "$HOME" || exit
	set -- .m2/repository .m2/wrapper .gradle/caches/modules-2 .gradle/wrapper
	mkdir -p "$@"
	touch complete
	tar -cf "${lib%/*}/downloads.tar" --exclude '*.lock' --exclude gc.properties "$@" complete
fi
