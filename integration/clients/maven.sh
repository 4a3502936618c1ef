# Sourced instead of common.sh by the `run` of a framework whose folder has pom.xml and Checks.java.
. "$(dirname "$0")/../common.sh"

build() {
	MAVEN_OPTS="-XX:TieredStopAtLevel=1 ${MAVEN_OPTS:-}" once jars "$(cat "$HERE/pom.xml")" mvn --batch-mode --quiet --file "$HERE/pom.xml" \
		-Dclient.version="$VERSION" -Dmdep.outputFile="$WORK/classpath" dependency:build-classpath
	javac -J-XX:TieredStopAtLevel=1 -proc:none -nowarn -parameters -d classes -cp "$(cat classpath)" "$HERE/Checks.java"
}

prepare() {
	need javac mvn
	once classes "$(cat "$HERE/Checks.java" "$HERE/pom.xml")" build
}

run_tests() {
	java -Xmx1g -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Djava.net.preferIPv4Stack=true -Djava.io.tmpdir="$TMPDIR" \
		--add-opens=java.base/{java.lang,java.util,sun.net}=ALL-UNNAMED -Dorg.slf4j.simpleLogger.defaultLogLevel="${JAVA_LOG_LEVEL:-warn}" \
		-cp "classes:$(cat classpath)" checks.Checks
}
