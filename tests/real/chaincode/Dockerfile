# docker build --build-arg VERSION=1.0 -t chain-test/chaincode:1.0 -f tests/real/chaincode/Dockerfile tests/real
FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
COPY wire wire
COPY chaincode chaincode
ARG VERSION
RUN CGO_ENABLED=0 go build -ldflags "-X main.version=$VERSION" -o /chaincode ./chaincode

FROM scratch
COPY --from=build /chaincode /chaincode
USER 1000
CMD ["/chaincode"]
