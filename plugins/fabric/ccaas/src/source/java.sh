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
	if "./$1" --version >/dev/null 2>&1; then
		tool=./$1
	else
		echo "cannot run $1, so the build uses the $2 of the image"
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
	find . -name pom.xml ! -path '*/target/*' | while IFS= read -r pom; do
		target=${pom%/*}/target
		# A shaded JAR is larger than the other JARs of the build.
		# shellcheck disable=SC2012 # BusyBox has no `find -printf`
		built=$(ls -S "$target"/*.jar 2>/dev/null | sed '/-sources\.jar$/d; /-javadoc\.jar$/d' | head -n 1)
		[ -n "$built" ] || continue
		module=$CHAIN_MODULES/$(printf %s "$pom" | tr ./ __)
		mkdir -p "$module"
		cp "$built" "$module/chaincode.jar"
		has_shim "$module" || [ ! -d "$target/dependency" ] || cp "$target"/dependency/*.jar "$module" 2>/dev/null || :
	done
}

# Prints the largest module with the shim. A module is larger than those that it depends on.
choose_module() {
	for module in "$CHAIN_MODULES"/*; do
		! has_shim "$module" || echo "$(cat "$module"/*.jar | wc -c) $module"
	done | sort -n | tail -n 1 | cut -d ' ' -f 2-
}

if [ -f build.gradle ] || [ -f build.gradle.kts ] || [ -f settings.gradle ] || [ -f settings.gradle.kts ]; then
	choose_tool gradlew gradle
	cat >"$HOME/libraries.gradle" <<-'END'
		allprojects {
		    afterEvaluate { project ->
		        if (!project.plugins.hasPlugin('java')) return
		        def shaded = project.tasks.findByName('shadowJar')
		        project.tasks.register('copyChaincode', Copy) {
		            into new File(System.getenv('CHAIN_MODULES'), project.path.replace(':', '_'))
		            from(shaded ?: project.tasks.getByName('jar')) { rename '.+', 'chaincode.jar' }
		            if (!shaded) { from project.configurations.runtimeClasspath }
		        }
		    }
		}
	END
	"$tool" --no-daemon --quiet --warning-mode none --init-script "$HOME/libraries.gradle" copyChaincode
else
	choose_tool mvnw mvn
	# Without -U, Maven does not retry a failed download for a day.
	package() { "$tool" --batch-mode --quiet -U -Dmaven.test.skip=true package "$@"; }
	package
	collect
	if [ -z "$(choose_module)" ]; then
		package org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies -DincludeScope=runtime
		collect
	fi
fi

module=$(choose_module)
if [ -z "$module" ]; then
	echo "the chaincode must depend on fabric-chaincode-shim at run time; the scopes provided and compileOnly are not enough"
	exit 1
fi
mv "$module" "$lib"
if ! javac -nowarn -proc:none -Xmaxerrs 1 -cp "$lib/*" -d ../launcher "${0%/*}/StartServer.java"; then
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
